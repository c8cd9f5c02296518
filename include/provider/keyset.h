/* keyset.h: a text with a provider's public keys: a JWKS, one JWK (RFC 7517), or public keys and
 * certificates (keyfile.h). Keys that do not fit the algorithm (pubkey_problem), that are not meant
 * for signatures, or whose expired_at has passed are ignored. Owns nothing. */
#ifndef HOOKONCE_KEYSET_H
#define HOOKONCE_KEYSET_H

#include "common/keyfile.h"
#include "provider/jwt.h"

#define KEYSET_MAX      65536 /* bytes of the text */
#define KEYSET_KEYS_MAX 64    /* further keys are ignored */

struct keyset_report {
    int usable; /* how many keys */
    bool is_jwks;
    bool too_many; /* it has more than KEYSET_KEYS_MAX keys */
    /* Why there is no usable key, or why one is left out, as keyfile_explain writes it; or "". */
    char problem[KEYFILE_ERROR_MAX];
};

/* Examines all keys. ST_CONF: none is usable with the algorithm. ST_NOMEM. */
enum status keyset_check(const char *text, enum algorithm algorithm, struct keyset_report *report);

/* Checks a token's signature with the keys that its kid allows: a key without an id may have signed
 * any token, and any key a token without one. *listed: the text has a key with the token's kid.
 * Statuses as for jwt_verify. */
enum status keyset_verify(const char *text, const struct jwt *jwt, bool *listed);

#endif
