/* jwt_scheme.h: the part of scheme_verify and scheme_sign for schemes whose signature is a JWT
 * (struct scheme_jwt). jwt_scheme.c finds the token and checks its signature, jwt_claims.c checks
 * and writes its claims. */
#ifndef HOOKONCE_JWT_SCHEME_H
#define HOOKONCE_JWT_SCHEME_H

#include "common/jsonbuild.h"
#include "provider/event/place.h"
#include "provider/jwt.h"
#include "provider/scheme_sign.h"

#define JWT_PLACE_MAX 16384 /* bytes of a token in a header or the query */

/* A request that is being verified. */
struct jwt_request {
    const struct scheme_policy *policy;
    const struct http_request *http;
    const struct buf *body;
    int64_t now; /* seconds since 1970 */
    struct scheme_facts *facts;
    bool nested; /* body is a token from inside a verified event */
};

/* Verifies the request's token; statuses as for scheme_verify. After ST_OK, claims has the token's
 * claims, and the caller releases it. */
enum status jwt_scheme_verify(const struct jwt_request *r, const struct place_body *places,
                              struct buf *claims);
/* Finds and parses the request's token, without verifying it. text becomes a secret buffer with a
 * copy of the token. Release text and jwt, whatever the status. */
enum status jwt_scheme_open(const struct jwt_request *r, const struct place_body *places,
                            struct buf *text, struct jwt *jwt);
/* The case JWT_KEYS_CHAIN. */
enum status jwt_chain_verify(const struct jwt_request *r, const struct jwt *jwt);
/* Writes the reason for a failure to facts->detail, and returns status. */
enum status jwt_fail(const struct jwt_request *r, enum status status, const char *format, ...)
    PRINTF_LIKE(3, 4);

/* Checks the claims of a token with a valid signature: those that the scheme requires, and exp, nbf
 * and iat. ST_SIG_CLAIM, ST_SIG_BODY, ST_SIG_STALE, ST_SIG_EARLY, ST_NOMEM, ST_INTERNAL. */
enum status jwt_claims_check(const struct jwt_request *r, const struct jwt *jwt);

/* Appends a token that the policy accepts, as the value of its header. Only for HS256. ST_NOMEM,
 * ST_INTERNAL. */
enum status jwt_scheme_sign(const struct scheme_signing *s, struct buf *out);
/* Adds the value of a claim that holds the body's digest. */
enum status jwt_add_digest(const struct scheme_signing *s, const struct scheme_claim *claim,
                           struct jsonbuild parent, const char *name);

/* Writes s->token_claims into an empty buffer, as if they were issued at s->time. ST_JSON,
 * ST_NOMEM, ST_INTERNAL. */
enum status jwt_renew_claims(const struct scheme_signing *s, struct buf *claims);
/* Renews the token in a body, which s->places describes. Also the statuses of jwt_scheme_open. */
enum status jwt_renew_body(const struct scheme_signing *s, struct buf *body);

#endif
