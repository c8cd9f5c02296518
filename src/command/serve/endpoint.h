/* endpoint.h: turns the options of serve --provider into a configuration in the state directory.
 * The file needs no environment variable, so commands in another terminal can read it. */
#ifndef HOOKONCE_SERVE_ENDPOINT_H
#define HOOKONCE_SERVE_ENDPOINT_H

#include "state.h"

#define ENDPOINT_CONF "hookonce.conf"

struct endpoint_options {
    const char *provider;
    const char *forward;      /* a URL; may be NULL */
    bool forward_is_off;      /* the user has declared that there is no forward */
    const struct buf *secret; /* NULL: a generated one */
    const char *database;     /* a connection string; NULL: the private database */
    const char *base_url;
    bool once;
};

/* Validates provider, forward and once. Reports a mistake. */
enum status endpoint_check(const struct endpoint_options *options) MUST_CHECK;
/* Reads the value of --secret. The caller wipes *secret. Reports a failure. */
enum status endpoint_read_secret(const char *written, struct buf *secret) MUST_CHECK;
/* Writes ENDPOINT_CONF, and the files that it names. If the options have no secret, *generated gets
 * one; the caller wipes it. Reports a failure. */
enum status endpoint_write(const struct state *state, const struct endpoint_options *options,
                           struct buf *generated) MUST_CHECK;

#endif
