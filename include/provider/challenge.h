/* challenge.h: URL verification. Before it sends events, a provider may send a challenge that the
 * endpoint must echo. A challenge gets its response and is never stored. The echoed text has a
 * limited length, has no control characters unless it comes from a signed body, and is never served
 * as HTML. */
#ifndef HOOKONCE_CHALLENGE_H
#define HOOKONCE_CHALLENGE_H

#include "common/compiler.h"
#include "common/jsondoc.h"
#include "common/status.h"
#include "http/http.h"
#include "provider/scheme.h"
#include <stdbool.h>

/* Returns whether a request is the validation request of the CloudEvents webhook specification. */
bool challenge_by_options(const struct http_request *request) MUST_CHECK;
/* Returns whether a request is an unsigned challenge. An event is never mistaken for one. */
bool challenge_requested(const struct scheme *scheme,
                         const struct http_request *request) MUST_CHECK;
/* Returns whether a verified request is a challenge. type: the event's, NULL if it has none. */
bool challenge_signed(const struct scheme *scheme, const struct http_request *request,
                      struct jsondoc *json, const char *type) MUST_CHECK;

/* Fills in the reply, whose body must be initialized. json: the verified body, NULL for an unsigned
 * challenge. ST_SIG_FORGED: the request lacks the endpoint's verify_token, or has a wrong one. */
enum status challenge_response(const struct scheme_policy *policy,
                               const struct http_request *request, struct jsondoc *json,
                               struct http_reply *reply);

#endif
