/* forgery.h: makes a stored event's signatures invalid, and leaves them well-formed, to test that a
 * route rejects them. Wrong secrets spoil every signature that hookonce renews; forgery_spoil also
 * reaches one that only the provider can make. */
#ifndef HOOKONCE_SEND_FORGERY_H
#define HOOKONCE_SEND_FORGERY_H

#include "provider/resign.h"

/* Fills wrong with copies that differ in one character. The caller releases it in any case. */
enum status forgery_secrets(const struct secrets *right, struct secrets *wrong) MUST_CHECK;

/* Changes one character of the scheme's signature, in a header or in the body. */
void forgery_spoil(const struct scheme *scheme, struct signed_request *request);

#endif
