/* http.h: one request and its reply, independent of the transport that carries them.
 * There are two transports: http_cgi.c (environment and stdin), and http_fcgi.c with exchange.c
 * (libfcgi). Nothing else reads a request from environ or knows libfcgi. A request is valid until
 * the handler has completed its reply. Only then is the response sent, in one write: never before
 * COMMIT, and always with a well-formed Status line. */
#ifndef HOOKONCE_HTTP_H
#define HOOKONCE_HTTP_H

#include "common/buf.h"
#include "common/compiler.h"
#include "common/status.h"
#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#define HTTP_BODY_SECONDS   10         /* time for a whole body */
#define HTTP_BODY_MAX       (64 << 20) /* bytes: the highest max_body, and the web servers' limit */
#define HTTP_RETRY_AFTER    10         /* seconds, in a 503 */
#define HTTP_RESPONSE_MAX   (4 << 20)  /* bytes of a response */
#define HTTP_LENGTH_UNKNOWN UINT64_MAX

struct http_request {
    void *io; /* the transport's own data */
    /* Returns a CGI variable ("HTTP_STRIPE_SIGNATURE"), NULL when absent. */
    const char *(*param)(void *io, const char *name);
    /* Reads up to len bytes of the body. 0: end of the body. -1: the body broke off. -2: out of
     * time. */
    ssize_t (*read)(void *io, void *to, size_t len);
    bool body_ends; /* the stream ends with the body (FastCGI, chunked CGI) */
    /* Returns all CGI variables as "NAME=value", NULL after the last. May be NULL. */
    char *const *(*variables)(void *io);
    /* Sends part of a download at once, starting with its headers. The reply must then be whole
     * and empty. Returns false if the peer is gone. */
    bool (*write)(void *io, const char *data, size_t len);
};

struct http_reply {
    enum status status;  /* decides the HTTP code */
    int failure_code;    /* sent in place of a failure's own code; 0: none */
    bool basic;          /* a 401 asks for Basic credentials */
    bool wants_401;      /* an invalid signature gets 401, not 400 */
    bool wants_204;      /* with ST_OK: respond with 204, and no body */
    const char *outcome; /* with ST_OK: the outcome's word */
    const char *text;    /* with ST_OK: the body; NULL: the outcome in JSON */
    bool plain; /* text comes from outside: sent as plain text, whatever the first byte is */
    const char *header; /* further headers, with their line ends; NULL: none */
    bool head;          /* for HEAD: send the headers only */
    struct buf body;    /* the memory of a text or header made for this request, or empty */
    bool whole;         /* body is the whole response, headers included, whatever the status */
};

/* Returns a CGI variable, NULL when absent or empty. */
const char *http_param(const struct http_request *request, const char *name);
/* Returns a CGI variable, "" when absent. */
const char *http_param_or_empty(const struct http_request *request, const char *name);

bool http_method_is(const struct http_request *request, const char *method) MUST_CHECK;

/* Returns a header by the name that senders write ("Stripe-Signature"), NULL when absent or
 * empty. */
const char *http_header(const struct http_request *request, const char *name);

/* Gives the declared length of the body, or HTTP_LENGTH_UNKNOWN when the stream's end bounds the
 * body. ST_LENGTH, ST_LENGTH_MISSING. Reads nothing. */
enum status http_length(const struct http_request *request, uint64_t *length);

/* Reads the whole body: exactly length bytes, or to the stream's end; at most max.
 * ST_BODY_SHORT, ST_BODY_LONG, ST_BODY_SLOW, ST_TOO_LARGE, ST_NOMEM. */
enum status http_body(const struct http_request *request, uint64_t length, size_t max,
                      struct buf *body);

/* How sure it is that a body which http_body has read ends where its sender ended it. */
enum http_end {
    HTTP_END_UNKNOWN, /* a broken or dropped upload would look the same */
    HTTP_END_LIKELY,  /* the web server says so */
    HTTP_END_CERTAIN  /* the length is the one that the sender declared */
};
enum http_end http_end(const struct http_request *request) MUST_CHECK;

/* Reads the rest of the body and throws it away, bounded in bytes and time: a client that is still
 * writing would otherwise see a reset instead of the response. */
void http_discard(const struct http_request *request);

/* Returns the reason phrase of a code. It has no meaning (RFC 9112 section 4), but some servers
 * pass it on. */
const char *http_phrase(int code);

/* Returns the HTTP code of a reply. */
int http_reply_code(const struct http_reply *reply);

/* Appends the whole response as a CGI program writes it. */
void http_format(const struct http_reply *reply, struct buf *out);

#define HTTP_BATCH_MAX 16        /* requests that are open at the same time */
#define HTTP_JOIN_MAX  (1 << 16) /* bytes of the largest request that can join a batch */

/* A program's functions for assistants: forked processes that serve accepted requests while their
 * parent waits for a slow one (FastCGI). self is that of struct http_handler. */
struct http_assistants {
    /* Returns how many assistants may share the requests that a batch has left over. */
    int (*limit)(void *self);
    /* In a new assistant: forgets whatever belongs to the parent, such as connections. The parent
     * may be in the middle of store or finish. */
    void (*begin)(void *self);
    /* In an assistant: returns false if a request's database refuses a connection. Reads no body.
     * NULL stands for the taken requests. */
    bool (*connect)(void *self, const struct http_request *request);
    /* In an assistant: saves what it has collected, before it exits. */
    void (*end)(void *self);
    /* In the parent: releases a taken request that an assistant has finished. */
    void (*drop)(void *self, void *taken);
};

/* A program's functions for its requests. http_serve calls take for a request, then store (FastCGI
 * only), then finish, and then sends the response. Several requests may be taken before store, so
 * that they can share a transaction. */
struct http_handler {
    /* Reads and checks a request. Returns NULL if that completes the reply and its log line.
     * Otherwise returns the value for store and finish; request and reply stay valid until finish
     * has returned true. */
    void *(*take)(void *self, struct http_request *request, struct http_reply *reply);
    /* Stores as one batch those of the taken requests that allow it; finish stores the rest. */
    void (*store)(void *self, void *const *taken, int count);
    /* Completes the reply to one request. If the request must still be stored, which may take long,
     * and may_block is false, returns false instead, and is called again with may_block. */
    bool (*finish)(void *self, void *taken, bool may_block);
    /* Returns whether a further request may be taken while others wait to be stored. */
    bool (*has_room)(void *self);
    /* Returns whether a request may join the batch of those taken. Reads no body. */
    bool (*joins)(void *self, const struct http_request *request);
    /* Called after the responses are sent and their connections closed (FastCGI). Requests wait
     * until it returns, so it is not called while an accepted one is waiting. */
    void (*after)(void *self);
    /* Returns whether there is work after the response (plain CGI); NULL: never. The number of
     * processes with the same *queue is limited (slots.h). */
    bool (*has_work)(void *self, uint64_t *queue);
    /* Does that work. detached: in a background process, for which no request waits. */
    void (*work)(void *self, bool detached);
    /* Called before each wait for a request (FastCGI). Returns after how many milliseconds to call
     * it again. supervised: the process is kept running even without requests. */
    int (*idle)(void *self, bool supervised);
    /* Called when a connection waits (FastCGI). Returns for how many milliseconds to leave it to
     * the other processes on the socket; 0: accept it. May be NULL. */
    int (*defer_ms)(void *self);
    /* May be NULL if take always returns NULL. */
    const struct http_assistants *assistants;
    void *self;
};

/* Serves until a stop is requested: requests from the listening socket on fd 0 (FastCGI), or, when
 * fd 0 does not listen, the one request in the environment (CGI). Calls stop_install. Returns the
 * exit code. */
int http_serve(const struct http_handler *handler);

/* Tells the transport, during store or finish, that the work has stalled. The transport may then
 * fork assistants for the other requests that it has accepted. */
void http_note_stall(void);
/* Sets what http_note_stall calls; NULL: nothing. Only for assistants.c. */
void http_on_stall(void (*call)(void));

/* The two transports, only for http_serve. */
int http_serve_cgi(const struct http_handler *handler);
int http_serve_fcgi(const struct http_handler *handler);

#endif
