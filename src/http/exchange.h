/* exchange.h: one request on a FastCGI connection, from the parameters to the end of the response.
 * HTTP_BATCH_MAX + 1 requests can be open at the same time. */
#ifndef HOOKONCE_EXCHANGE_H
#define HOOKONCE_EXCHANGE_H

#include "common/compiler.h"
#include "http/http.h"
#include <stdbool.h>

struct exchange {
    struct http_request request;
    struct http_reply reply;
    void *taken;      /* what the handler has still to store; NULL: nothing */
    size_t body_read; /* bytes */
    bool begun;       /* the parameters are read */
};

/* Prepares the listening socket on fd 0. */
bool exchange_listen(void) MUST_CHECK;

/* Returns an exchange for an accepted connection or, with -1, for the next one that exchange_begin
 * accepts. Reads nothing. */
struct exchange *exchange_new(int connection);
/* Reads the parameters. Returns false, and releases x, if no complete request arrived. Sets *failed
 * to the error of accept if retrying cannot help, and to 0 otherwise. */
bool exchange_begin(struct exchange *x, int *failed) MUST_CHECK;
/* Sends later log lines to the web server with this request's response, because every web server
 * keeps a log. NULL ends that. */
void exchange_log(struct exchange *x);
/* Sends the response, and closes the connection. */
void exchange_end(struct exchange *x);
/* Has the handler store what it has taken from the request, if anything, and then responds. */
void exchange_finish(struct exchange *x, const struct http_handler *handler);

/* Call this before a fork: the open exchanges will then exist in two processes. One of them calls
 * exchange_end. */
void exchange_share(void);
/* Releases an exchange without a response, and leaves its connection to another process. */
void exchange_drop(struct exchange *x);

#endif
