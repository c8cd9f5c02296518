/* body_signature.h: signs an event whose signature is a field of its body. */
#ifndef HOOKONCE_BODY_SIGNATURE_H
#define HOOKONCE_BODY_SIGNATURE_H

#include "provider/scheme_sign.h"

/* Appends the body with its signature, for a policy that scheme_can_sign_body. If the gateway sends
 * forms, an event in JSON becomes a form, and signing->form is set. ST_SIG_MALFORMED, which is
 * explained on stderr: the body is not a notification. ST_JSON, ST_FORM, ST_NOMEM. */
enum status body_signature_add(struct scheme_signing *signing, struct buf *out);

/* Replaces the signature in the body of a real event by one with the policy's secret, if it is an
 * HMAC without a timestamp. A forward keeps such a signature, because it never expires. Does
 * nothing for any other scheme. Fails like scheme_sign_body. */
enum status body_signature_replace(const struct scheme_policy *policy, struct buf *body);

#endif
