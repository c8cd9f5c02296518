/* secret.h: the secrets of an endpoint, in the order of the configuration. Owns the bytes and wipes
 * them when released. Secrets are never printed: the log names a secret by its position, counted
 * from 1. */
#ifndef HOOKONCE_SECRET_H
#define HOOKONCE_SECRET_H

#include "common/compiler.h"
#include "common/status.h"
#include <stddef.h>

#define SECRETS_MAX 8

struct secrets {
    int count;
    struct {
        char *text; /* ends with a NUL, which len does not count */
        size_t len;
    } of[2 * SECRETS_MAX]; /* a list that borrows its texts may join two others */
};

/* Adds a copy of the text. ST_CONF: the text is empty, or there are SECRETS_MAX already.
 * ST_NOMEM. */
enum status secrets_add(struct secrets *s, const char *text, size_t len);
void secrets_release(struct secrets *s);

#endif
