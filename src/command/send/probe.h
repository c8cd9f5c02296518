/* probe.h: a test event for an endpoint. Its type has no handler, so its receipt is stored as
 * ignored. */
#ifndef HOOKONCE_PROBE_H
#define HOOKONCE_PROBE_H

#include "common/compiler.h"
#include "provider/test_mark.h"

#define PROBE_TYPE TEST_EVENT_TYPE
#define PROBE_TEXT "1 €"

struct json_object;

/* Builds the event as the provider would, with a text and pad bytes of padding. The result lives as
 * long as *event, which the caller releases with json_object_put. Returns NULL without memory. */
const char *probe_write(const struct scheme *scheme, const char *id, const char *text, int pad,
                        struct json_object **event) MUST_CHECK;
/* Returns whether an endpoint would read PROBE_TYPE from the event. If not, the event must not be
 * sent: it would be handled and forwarded like a real one. */
bool probe_keeps_type(const struct scheme_policy *endpoint) MUST_CHECK;

#endif
