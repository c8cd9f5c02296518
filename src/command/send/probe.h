/* probe.h: a test event for an endpoint. Its type has no handler, so its receipt is stored as
 * ignored. */
#ifndef HOOKONCE_PROBE_H
#define HOOKONCE_PROBE_H

#include "common/compiler.h"
#include "provider/test_mark.h"

#define PROBE_TYPE TEST_EVENT_TYPE
#define PROBE_TEXT "1 €"

struct json_object;

/* Returns where the provider puts an id or a type, such as "body:id"; "" if nowhere. */
const char *probe_place(const struct scheme_place *places);
/* Builds the event as the provider would, with a text and pad bytes of padding. The result lives as
 * long as *event, which the caller releases with json_object_put. Returns NULL without memory. */
const char *probe_write(const struct scheme *scheme, const char *id, const char *text, int pad,
                        struct json_object **event) MUST_CHECK;

#endif
