/* web_curl.h: libcurl's functions and the steps of one call, shared by web.c and web_multi.c. */
#ifndef HOOKONCE_WEB_CURL_H
#define HOOKONCE_WEB_CURL_H

#include "http/web.h"
#include <stdint.h>

#define CURL_DISABLE_TYPECHECK   /* curl's macros would replace the members below */
#define CURL_DISABLE_DEPRECATION /* the successor of CURLOPT_PROTOCOLS needs libcurl 7.85 */
#include <curl/curl.h>

#define CURL_FUNCTIONS(X)                                                                          \
    X(curl_easy_cleanup)                                                                           \
    X(curl_easy_getinfo)                                                                           \
    X(curl_easy_init)                                                                              \
    X(curl_easy_perform)                                                                           \
    X(curl_easy_reset)                                                                             \
    X(curl_easy_setopt)                                                                            \
    X(curl_easy_strerror)                                                                          \
    X(curl_free)                                                                                   \
    X(curl_multi_add_handle)                                                                       \
    X(curl_multi_cleanup)                                                                          \
    X(curl_multi_info_read)                                                                        \
    X(curl_multi_init)                                                                             \
    X(curl_multi_remove_handle)                                                                    \
    X(curl_multi_setopt)                                                                           \
    X(curl_multi_socket_action)                                                                    \
    X(curl_multi_timeout)                                                                          \
    X(curl_slist_append)                                                                           \
    X(curl_slist_free_all)                                                                         \
    X(curl_url)                                                                                    \
    X(curl_url_cleanup)                                                                            \
    X(curl_url_get)                                                                                \
    X(curl_url_set)

struct curl {
#define CURL_MEMBER(name) __typeof__ (&(name))(name);
    CURL_FUNCTIONS(CURL_MEMBER)
};

struct web {
    struct curl lib;
    CURL *curl;                   /* NULL before the first call, and after a timeout */
    char local[80];               /* from web_new_local, for CURLOPT_CONNECT_TO */
    struct curl_slist connect_to; /* a list of that one entry; data NULL: none */
};

/* A call in progress. */
struct call_state {
    struct web_response *response;
    struct curl_slist *headers; /* of the request */
    size_t body_max;
    const char *wanted;  /* as in struct web_call */
    bool loopback;       /* the URL's host is this machine */
    bool connect_only;   /* as in struct web_call */
    bool headers_done;   /* all headers of the response have arrived */
    bool truncated;      /* the body is longer than wanted */
    bool quota_spent;    /* X-RateLimit-Remaining: 0 */
    int64_t quota_reset; /* X-RateLimit-Reset: seconds since 1970; 0: absent */
    int64_t retry_after; /* in seconds; 0: absent, or a date. libcurl 8 would cut it to 6 h */
};

/* Loads libcurl and sets up web->curl for a call. After ST_OK the caller frees state->headers;
 * after ST_REFUSED and ST_NOMEM, response->error says why. */
enum status web_prepare(struct web *web, const struct web_call *call, struct call_state *state,
                        struct web_response *response);
/* Completes state->response for a call that ended with rc. */
void web_read_result(const struct web *web, CURLcode rc, const struct call_state *state);

#endif
