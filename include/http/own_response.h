/* own_response.h: recognizes a response of hookonce's own responder. Owns nothing. */
#ifndef HOOKONCE_OWN_RESPONSE_H
#define HOOKONCE_OWN_RESPONSE_H

#include "http/web.h"

/* Returns the error if the body is, byte for byte, one of the responder's errors; else ST_OK. */
enum status own_response_error(const struct web_response *response) MUST_CHECK;

/* Returns whether the responder has accepted the request. A proxy may have removed
 * Hookonce-Outcome, so the body counts too. */
bool own_response_accepts(const struct web_response *response) MUST_CHECK;

#endif
