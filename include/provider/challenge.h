/* challenge.h: the question with which a provider asks, before the first event, whether an address
 * is ours. The question is answered and never recorded. The text sent back is bounded, has no
 * control characters unless it comes from a signed body, and is no page to a browser. */
#ifndef HOOKONCE_CHALLENGE_H
#define HOOKONCE_CHALLENGE_H

#include "common/compiler.h"
#include "common/jsondoc.h"
#include "common/status.h"
#include "http/http.h"
#include "provider/scheme.h"
#include <stdbool.h>

/* Returns whether a request is an unsigned question, which a delivery never is. */
bool challenge_requested(const struct scheme *scheme,
                         const struct http_request *request) MUST_CHECK;
/* Returns whether a verified request is a challenge. type: the event's, NULL if it has none. */
bool challenge_signed(const struct scheme *scheme, const struct http_request *request,
                      struct jsondoc *json, const char *type) MUST_CHECK;

/* Fills in the reply, whose answer must be initialised. json: the verified body, NULL for an
 * unsigned question. ST_SIG_FORGED: the endpoint's verify_token is missing or wrong. */
enum status challenge_response(const struct scheme_policy *policy,
                               const struct http_request *request, struct jsondoc *json,
                               struct http_reply *reply) MUST_CHECK;

#endif
