/* own_response.h: recognizes a response of hookonce's own responder. Owns nothing. */
#ifndef HOOKONCE_OWN_RESPONSE_H
#define HOOKONCE_OWN_RESPONSE_H

#include "http/web.h"

/* A proxy may remove every header that it does not know. So an endpoint with a forward also marks
 * its accepted requests in a standard header, with a directive that caches ignore. */
#define OWN_RESPONSE_MARK           "hookonce"
#define OWN_RESPONSE_MARK_DUPLICATE OWN_RESPONSE_MARK "=duplicate"

/* Returns the error if the body is, byte for byte, one of the responder's errors; else ST_OK. */
enum status own_response_error(const struct web_response *response);

/* Returns Hookonce-Outcome, or else the mark with what follows it. NULL: there is neither. */
const char *own_response_outcome(const struct web_response *response) MUST_CHECK;

/* Returns whether the responder has accepted the request. A proxy may have removed
 * Hookonce-Outcome, so the body counts too. */
bool own_response_accepts(const struct web_response *response) MUST_CHECK;

#endif
