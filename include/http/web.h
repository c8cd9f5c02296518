/* web.h: an HTTP client: one request and its response, bounded in time and memory. libcurl
 * does the work, loaded at the first call (library.h). Follows no redirect, and speaks only http
 * and https. A struct web keeps connections open between calls, but not after a timeout. If a
 * reused connection closes without a response, libcurl sends the request again. Errors contain no
 * URL: paths and queries hold other people's tokens. The environment's proxy variables apply,
 * except to loopback hosts. */
#ifndef HOOKONCE_WEB_H
#define HOOKONCE_WEB_H

#include "common/buf.h"
#include "common/compiler.h"
#include "common/status.h"
#include <stdbool.h>
#include <stddef.h>

#define WEB_ERROR_MAX 256
#define WEB_LINK_MAX  1024
#define WEB_CONNECTED 1 /* in place of an HTTP code: a call with connect_only has connected */

struct web;

struct web_call {
    const char *url;
    const char *headers; /* "Name: value" lines, each ended by a line feed; NULL: none */
    const void *body;    /* POST body; NULL: GET */
    size_t len;
    int timeout_ms;          /* for the whole call, the connection included */
    size_t response_max;     /* bytes to read of the response's body, at most */
    const char *authorities; /* the CAs to trust, in PEM; NULL: those of the system */
    const char *wanted;      /* a further header to keep, up to any colon; a constant, or NULL */
    bool connect_only;       /* connects, and sends no request */
    bool new_connection;     /* reuses none, so that libcurl cannot repeat the request */
    bool closes_connection;  /* leaves it to no later call */
    bool stoppable;          /* a request to stop (stop.h) ends the call within a second */
};

struct web_response {
    int code;                  /* HTTP code, or WEB_CONNECTED; 0: no response */
    bool sent;                 /* part of the request was sent: the server may have acted */
    bool repeated;             /* libcurl has sent it twice; only web_multi.h reports this */
    bool whole;                /* the body ended within response_max */
    bool timed_out;            /* the timeout ended the call */
    bool limited;              /* rate limited: 429, or GitHub's 403 */
    bool untrusted;            /* the server's certificate failed verification */
    int retry_after;           /* seconds that the server asks to wait; 0: none named */
    char link[WEB_LINK_MAX];   /* the Link header (RFC 8288); "" if absent or longer */
    char location[512];        /* the Location header, cut to this length; "" if absent */
    char outcome[32];          /* the Hookonce-Outcome header; "" if absent */
    char applied[256];         /* the Hookonce-Applied header; "" if absent or longer */
    char cache_control[128];   /* the Cache-Control header; "" if absent or longer */
    char event_id[512];        /* likewise Hookonce-Event-Id */
    char library[256];         /* likewise Hookonce-Library */
    char front[64];            /* likewise Hookonce-Front */
    char trial[32];            /* likewise Hookonce-Trial */
    char cause[512];           /* likewise Hookonce-Error */
    char wanted[32];           /* likewise the header that the call names */
    struct buf body;           /* the caller releases it */
    char error[WEB_ERROR_MAX]; /* why the call failed */
};

UNUSED static inline void web_response_release(struct web_response *response)
{
    buf_release(&response->body);
}

/* Returns NULL without memory. Loads nothing yet. */
struct web *web_new(void) MUST_CHECK;
/* Likewise, but connects to an address of this machine, whatever host a URL names, and so without a
 * proxy or a check of the certificate. address: as in a URL; "": like web_new. */
struct web *web_new_local(const char *address) MUST_CHECK;
void web_free(struct web *web);
SCOPED_POINTER(web, web_free);

/* Sends a request. ST_OK: a response arrived, whatever its code. ST_REFUSED: none did, and its
 * error says why. ST_NOMEM. */
enum status web_call(struct web *web, const struct web_call *call, struct web_response *response);

#endif
