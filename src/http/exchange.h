/* exchange.h: one request on a FastCGI connection, from the parameters to the end of the answer.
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

/* Returns a place for the request of a connection; -1: of the next connection that waits. Reads
 * nothing. */
struct exchange *exchange_new(int connection);
/* Reads the parameters. Returns false when no whole request came: x is released then. *failed: the
 * error of accept when another try cannot help, else 0. */
bool exchange_begin(struct exchange *x, int *failed) MUST_CHECK;
/* Sends log lines to the web server of the request, because every web server keeps a log; NULL:
 * stops. */
void exchange_log(struct exchange *x);
/* Sends the answer, and closes the connection. */
void exchange_end(struct exchange *x);

#endif
