/* endpoint.h: turns the options of serve --provider into a configuration in the state directory.
 * The file needs no environment variable, so commands in another terminal can read it. */
#ifndef HOOKONCE_SERVE_ENDPOINT_H
#define HOOKONCE_SERVE_ENDPOINT_H

#include "state.h"

#define ENDPOINT_CONF "hookonce.conf"

enum { ENDPOINTS_MAX = 16 };

struct endpoint_options {
    const char *provider;
    const char *forward; /* a URL or "off"; may be NULL */
    const char *written; /* the value of --secret; NULL: the secret is generated */
    bool once;
    struct buf secret; /* set by endpoints_read_secrets, or else by endpoints_write */
};

struct endpoints {
    struct endpoint_options of[ENDPOINTS_MAX];
    int count;
    const char *database;          /* a connection string; NULL: the private database */
    struct buf application_secret; /* set by endpoints_write, if one is needed */
};

/* All functions report their failures. */

/* Validates the providers, their forwards and once. */
enum status endpoints_check(const struct endpoints *endpoints);
/* Reads the values of --secret. */
enum status endpoints_read_secrets(struct endpoints *endpoints);
/* Generates the other secrets, and writes ENDPOINT_CONF and the files that it names. */
enum status endpoints_write(const struct state *state, struct endpoints *endpoints,
                            const char *base_url);
/* Wipes the secrets. */
void endpoints_release(struct endpoints *endpoints);

#endif
