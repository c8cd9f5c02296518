/* sample.h: sample events for testing, in each provider's format as far as it is known. */
#ifndef HOOKONCE_SAMPLE_H
#define HOOKONCE_SAMPLE_H

#include "common/buf.h"
#include "common/compiler.h"
#include "provider/scheme.h"
#include <json-c/json_object.h>
#include <stdint.h>

struct sample {
    const char *provider;
    const char *types; /* types with the same body, separated by "|" */
    const char *body;  /* A template: JSON with ' for ", or a form. {id}, {time} (seconds) and {now}
                          (ISO 8601) are filled in, and the id and type are added where the provider
                          has them. NULL: only the types are known. */
};

/* Returns the provider's sample number n; NULL after the last. */
const struct sample *sample_at(const char *provider, size_t n);

/* Sets the value at the first of the places, if that is in the body. If the place joins several
 * fields, the value "a:b" is split among them; without a colon, each gets all of it. */
void sample_fill(struct json_object *event, const struct scheme_place *places, const char *value);

/* Returns the body in which the provider sends an event: the event itself, or an object around it.
 * Takes ownership of the event. */
struct json_object *sample_wrap(const struct scheme *scheme, struct json_object *event) MUST_CHECK;

/* Writes an event of the type to out, which the caller releases. *form: out is a form. ST_NOMEM. */
enum status sample_write(const char *provider, const struct scheme *scheme, const char *type,
                         const char *id, int64_t time, struct buf *out, bool *form) MUST_CHECK;

#endif
