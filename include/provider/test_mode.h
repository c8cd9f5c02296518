/* test_mode.h: keeps an event of Stripe's test mode from getting the signature of live mode. Both
 * modes' secrets look alike, so the request context of such an event records which secret has
 * verified it, and only that secret may sign it again. Owns nothing. */
#ifndef HOOKONCE_TEST_MODE_H
#define HOOKONCE_TEST_MODE_H

#include "common/jsonbuild.h"
#include "provider/scheme.h"

/* Adds the member test_secret to a request context. secret: as in struct scheme_facts, but not 0.
 */
void test_mode_record(const struct scheme_policy *policy, int secret, struct jsonbuild context);

/* Leaves a copy of a policy only the secret that a stored request context names. Returns false if
 * that secret is unknown or no longer configured. A context of release 1.0.0 names none, and passes
 * if the policy has only one. */
bool test_mode_keep_secret(struct scheme_policy *policy, const char *context) MUST_CHECK;

/* Returns whether an API key of Stripe is one for test mode. Unlike a secret, it says so. */
bool test_mode_is_test_key(const char *api_key) MUST_CHECK;

#endif
