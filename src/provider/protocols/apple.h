/* apple.h: what Apple's App Store Server Notifications need besides the keys of their preset. The
 * rules follow those of Apple's App Store Server Library without its online checks. Owns
 * nothing. */
#ifndef HOOKONCE_APPLE_H
#define HOOKONCE_APPLE_H

#include "common/chain.h"
#include "provider/jwt.h"

#define APPLE_CHAIN_LEN 3 /* certificates in x5c: the leaf, the intermediate and a root */

/* Adds Apple's rules to a pin: its root unless the pin has one, the extensions that mark the App
 * Store's certificates, and the token's signedDate as the time. */
void apple_pin(const struct jwt *jwt, struct chain_pin *pin);

/* Like jwt_claim, but finds bundleId, appAppleId and environment wherever the kind of token has
 * them. nested: the token is inside a notification. */
const char *apple_claim(const struct jwt *jwt, const char *name, bool nested) MUST_CHECK;
/* Returns whether a required claim applies to a notification, or to a token inside one. */
bool apple_checks_claim(const struct jwt *jwt, const char *name, bool nested) MUST_CHECK;

#endif
