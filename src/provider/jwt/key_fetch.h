/* key_fetch.h: verifies a JWT with public keys that are fetched from the provider (key_source.h).
 * The keys are cached for as long as Cache-Control says, within bounds. An unknown key id causes a
 * fetch, within a quota. While the provider cannot be reached, expired keys stay in use for a day.
 */
#ifndef HOOKONCE_KEY_FETCH_H
#define HOOKONCE_KEY_FETCH_H

#include "jwt_scheme.h"

/* ST_SIG_FORGED only if the token's key is known, or the provider has just confirmed that it has no
 * such key. Otherwise the provider must retry: ST_KEYS if fetching fails, ST_KEYS_LIMIT if the
 * quota is used up. ST_NOMEM, ST_INTERNAL. */
enum status key_fetch_verify(const struct jwt_request *r, const struct jwt *jwt);

#endif
