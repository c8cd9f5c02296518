/* sample.h: sample events for testing, in each provider's format as far as it is known.
 *
 * The build compiles them from samples/PROVIDER.txt, which has these lines:
 *   timestamp = TEMPLATE   the format of the signed time, if that is not {time}
 *   header = NAME: VALUE   a header that the provider's SDK expects beside the signature
 *   types = A|B|C.*        begins a sample, whose body is JSON or a form on the following lines
 *   with = "A": 1, "B": 2  in place of a body: the sample above, with these members changed
 * A type uses the first sample that matches it, where a final * matches any rest; or else the one
 * whose type begins most like it. The event's id and type
 * are added where the provider has them. Templates, values and bodies may contain {id} (bodies
 * and headers only), {time} (seconds), {now} (RFC 3339) and {utc} (the same without a zone). Those
 * times may be fixed to keep an id repeatable, whereas {sent} (seconds) is always the present. */
#ifndef HOOKONCE_SAMPLE_H
#define HOOKONCE_SAMPLE_H

#include "cli/cmd.h"
#include "common/buf.h"
#include "common/compiler.h"
#include "provider/scheme_sign.h"
#include <json-c/json_object.h>
#include <stdint.h>

struct sample {
    const char *types; /* types with the same body, separated by "|" */
    const char *body;  /* a template */
};

struct sample_file {
    const char *provider, *timestamp;
    const char *headers;          /* lines, each ended by a line feed */
    const struct sample *samples; /* ends with types == NULL */
};

/* Returns the file number n; NULL after the last. */
const struct sample_file *sample_file_at(size_t n);

/* Returns the provider's sample number n; NULL after the last. */
const struct sample *sample_at(const char *provider, size_t n);

/* Returns whether the type has a sample of its own. A * also matches types that do not exist. */
bool sample_exists(const char *provider, const char *type) MUST_CHECK;

/* Returns whether a request can name this type, which it cannot if the provider's is fixed. */
bool sample_can_name_type(const struct scheme *scheme, const char *type) MUST_CHECK;

/* Appends a time, given in seconds, in the format in which the provider signs it. */
void sample_timestamp(const char *provider, int64_t time, struct buf *out);

/* Appends the lines of the provider's further headers, except those that lines already has. id
 * may be NULL. */
void sample_headers(const char *provider, const char *id, int64_t time, struct buf *lines);

/* Sets the value at the first of the places, if that is in the body. If the place joins several
 * fields, the value "a:b" is split among them; without a colon, each gets all of it,
 * unless it holds true or false. */
void sample_fill(struct json_object *event, const struct scheme_place *places, const char *value);

/* Appends the body to be signed with the secret added, for a provider that sends it in the body.
 * ST_JSON, ST_NOMEM. */
enum status sample_add_secret(const struct scheme_signing *signing, struct buf *out);

/* The same for any text at the signature's place. */
enum status sample_add_credential(const struct scheme_signing *signing, const struct buf *token,
                                  struct buf *out);

/* Returns the body in which the provider sends an event: the event itself, or a list of one.
 * Takes ownership of the event. */
struct json_object *sample_wrap(const struct scheme *scheme, struct json_object *event) MUST_CHECK;

struct sample_event {
    const char *provider, *type, *id;
    const char *like; /* the type whose body it takes, with all values; NULL: its own */
    const struct scheme *scheme;
    int64_t time;
    const char *time_place; /* keeps its time even if it is a part of the id; may be NULL */
    const struct cmd_values *overrides;
    /* An event to send must not be indented, because some SDKs serialize the JSON again before
     * they verify it. */
    bool indented;
};

/* Writes the event to out, which the caller releases. *form: out is a form. ST_USAGE: an override
 * does not fit, which is reported on stderr. ST_NOMEM. */
enum status sample_write(const struct sample_event *e, struct buf *out, bool *form);

#endif
