/* credential.h: what an endpoint's key "secret" holds, and how a request proves its sender. Both
 * follow from the scheme, and decide how messages name the secret and what a rejection advises.
 * Owns nothing; all texts are constants. */
#ifndef HOOKONCE_CREDENTIAL_H
#define HOOKONCE_CREDENTIAL_H

#include "provider/scheme.h"

/* Returns the variant of the policy's scheme that its secrets are for. Standard Webhooks takes
 * shared secrets or public keys. */
const struct scheme *credential_variant(const struct scheme_policy *policy);
/* Returns the name of what the key "secret" holds, such as "signing secret" or "public key". */
const char *credential_name(const struct scheme *scheme);
/* Returns whether every value of the key "secret" is a public key. */
bool credential_is_public(const struct scheme *scheme) MUST_CHECK;

/* What is wrong with a rejected request, and what to do about it. */
struct credential_hint {
    const char *problem;
    const char *advice; /* NULL: nothing specific */
};

/* Explains a rejection in terms that fit the scheme. With a NULL scheme, the advice assumes nothing
 * about the provider. */
struct credential_hint credential_hint(const struct scheme *scheme, enum status reason);

#endif
