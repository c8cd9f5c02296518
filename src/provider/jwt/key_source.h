/* key_source.h: requests a provider's public keys: a JWKS at a URL, or one key from Plaid's API.
 * Knows no cache and no quota; see key_fetch.h. */
#ifndef HOOKONCE_KEY_SOURCE_H
#define HOOKONCE_KEY_SOURCE_H

#include "http/web.h"
#include "provider/scheme.h"

#define KEY_SOURCE_URL_MAX 2048

/* What a provider returned. */
struct fetched_keys {
    struct buf text; /* as keyset.h reads it; the caller releases it */
    bool none;       /* Plaid has no key with that id; text is an empty JWKS */
    int max_age;     /* seconds for which the response may be cached; -1: not stated */
    char error[WEB_ERROR_MAX];
};

/* Returns whether a request returns only the key with one id. */
bool key_source_is_per_key(const struct scheme_policy *policy) MUST_CHECK;
/* Writes the URL of the request. The policy's api replaces the provider's host. */
void key_source_url(const struct scheme_policy *policy, char url[KEY_SOURCE_URL_MAX]);
/* Sends the request. Returns false, with the error in keys, unless there is a usable result. */
bool key_source_fetch(const struct scheme_policy *policy, const char *key_id, int timeout_ms,
                      struct fetched_keys *keys) MUST_CHECK;

#endif
