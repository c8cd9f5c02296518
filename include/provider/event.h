/* event.h: an event, which can only be made from a verified body or restored from a receipt. It
 * owns its JSON document, and its text if that had to differ from the body. Otherwise the text
 * points into the verified body, which must outlive the event. Callers may read all members. */
#ifndef HOOKONCE_EVENT_H
#define HOOKONCE_EVENT_H

#include "common/buf.h"
#include "common/compiler.h"
#include "common/status.h"
#include "provider/payload.h"
#include "provider/scheme.h"
#include <json-c/json_object.h>
#include <stdbool.h>
#include <stdint.h>

#define EVENT_DEPTH_MAX PAYLOAD_DEPTH_MAX
#define EVENT_DELIVERY_DIGEST                                                                      \
    12                     /* leading characters of event.random_id that equal bodies share        \
                            */
#define EVENT_NAME_MAX 255 /* bytes of an id, a type, an account */

/* A body with more values is stored as bytes, because PostgreSQL needs up to 700 bytes to parse
 * each. A list past either limit is stored whole, because each of its events costs a receipt. */
#define EVENT_VALUES_MAX 1000000
#define EVENT_LIST_MAX   50000

#define EVENT_TYPE_UNKNOWN "unknown"

struct event {
    const char *id;       /* NULL, as is type, for a body whose elements are stored */
    const char *older_id; /* the id that an earlier release gave it; NULL: the same, or none */
    const char *type;
    bool lacks_id;            /* the provider sent no usable id: id is a digest */
    bool lacks_type;          /* the provider sent no usable type: type is EVENT_TYPE_UNKNOWN */
    const char *unreadable;   /* why it is parked without a handler (unreadable.h); or NULL */
    const char *account;      /* Stripe Connect's; NULL: the platform's own */
    int livemode;             /* Stripe's: 1, 0, or -1 when absent */
    int64_t created;          /* Stripe's: seconds since 1970, 0 when unknown */
    const char *context;      /* Stripe's: the account of a thin event; or NULL */
    struct jsondoc *doc;      /* for reading fields (field.h); an object or array; NULL: invalid */
    struct json_object *json; /* text as a tree; only set in a user's handler (handler_bind) */
    const char *text;         /* the JSON, with secrets masked; see event_payload */
    size_t len;
    const char *raw; /* the original bytes, with secrets masked, if text differs; or NULL */
    size_t raw_len;
    const char *received; /* unmasked, only for computing digests */
    size_t received_len;
    char random_id[64];     /* for id = delivery; stable when an element is reread */
    struct payload payload; /* owns doc and text */
    struct buf as_data;     /* text as data (data.h), if it has too many values; or empty */
    bool is_unsplit;        /* it is a list past the limits, and is stored whole */
    struct buf id_text, older_text, type_text;
};

/* Parses the event in a verified body. Zeroes the event first; call event_release afterwards,
 * whatever the status. ST_NOMEM. Only if the id or type needs a member of the body: ST_JSON,
 * ST_JSON_DEPTH, ST_FORM; for Stripe also ST_JSON_OBJECT and ST_EVENT_ID. */
enum status event_parse(const struct verified *verified, struct event *event);
/* Parses a body as release 1.2.0 did, for which JSON with a byte order mark was text. The event is
 * in whole, or with "each" in element. Release both. Statuses as in event_parse. */
enum status event_parse_as_text(const struct verified *verified, struct event *whole,
                                struct event *element);
/* Replaces a parsed event with the one in another JSON text, which is copied. Statuses as in
 * event_parse. */
enum status event_replace(const struct verified *verified, const char *json, struct event *event);
/* Restores the event of a receipt, which was verified before it was stored. scheme: the provider's,
 * NULL for an unknown provider. The texts are the caller's and must outlive the event. ST_JSON when
 * the payload is neither an object nor a list, ST_NOMEM. */
enum status event_restore(const struct scheme *scheme, const char *id, const char *type,
                          const char *payload, struct event *event);
void event_release(struct event *event);

/* If the event has too many values, marks it as unreadable, and prepares a payload that has its
 * JSON as one string. Its id and type stay. Parsing does this, but event_restore does not.
 * ST_NOMEM. */
enum status event_limit(struct event *event);
/* Returns the JSON to send to PostgreSQL, which is text unless that has too many values. */
const char *event_payload(const struct event *event) MUST_CHECK;

/* Returns the object that the event is about, data.object; NULL for a thin event. Builds the
 * whole tree (jsondoc_tree). */
struct json_object *event_object(const struct event *event);

#endif
