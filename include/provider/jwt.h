/* jwt.h: a JSON Web Token, as a JWS in compact form (RFC 7515, RFC 7519): parsing one, checking its
 * signature with a key, and reading its claims. The caller chooses the algorithm and the key. The
 * header's alg must agree with that choice, and jku, x5u and jwk are never read.
 *
 * A struct jwt owns its decoded parts. It points into the token's text, which must outlive the
 * check of the signature. Releasing a zeroed struct is legal. */
#ifndef HOOKONCE_JWT_H
#define HOOKONCE_JWT_H

#include "common/buf.h"
#include "common/compiler.h"
#include "common/pubkey.h"
#include "common/status.h"

#define JWT_HEADER_MAX    16384 /* bytes of the encoded header */
#define JWT_SIGNATURE_MAX 1024  /* bytes of an RSA signature with 8192 bits */
#define JWT_MEMBERS_MAX   1024  /* outer members of the header, and of the claims */
#define JWT_KEY_ID_MAX    256   /* bytes of the header's kid */

struct jwt {
    enum algorithm algorithm;
    struct digest_part signed_text; /* the encoded header and claims */
    struct buf header, claims;      /* valid JSON objects (jsonscan.h) */
    struct buf key_id;              /* the header's kid; data is NULL without one */
    struct buf signature;
};

/* Returns "HS256", "RS256" or "ES256"; NULL for an algorithm that tokens do not use. */
const char *jwt_algorithm_name(enum algorithm algorithm);

/* Parses a token; jwt_release must follow in any case. Nothing in it is verified yet.
 * ST_SIG_MALFORMED, or ST_SIG_FORGED if its alg is another one: *why is then a constant sentence.
 * ST_NOMEM. */
enum status jwt_parse(const char *text, size_t len, enum algorithm algorithm, struct jwt *jwt,
                      const char **why);
void jwt_release(struct jwt *jwt);

/* Checks the signature. key: the bytes of an HMAC's key, or else a public key or a certificate in
 * DER. ST_SIG_FORGED, also for a key that fails pubkey_fits_jwt. ST_INTERNAL, ST_NOMEM. */
enum status jwt_verify(const struct jwt *jwt, const unsigned char *key, size_t len);

/* Returns the JSON value of the claim with that name or, failing that, at that path (jsonpath.h);
 * NULL if it is missing or null. */
const char *jwt_claim(const struct jwt *jwt, const char *name) MUST_CHECK;

/* Appends a token that is signed with HS256. header and claims are JSON objects; header may be
 * NULL. ST_INTERNAL, ST_NOMEM. */
enum status jwt_write(const char *header, const char *claims, const unsigned char *key, size_t len,
                      struct buf *out);

#endif
