#include "inbox/objects.h"

#include "common/clock.h"
#include "common/jsonpath.h"
#include "provider/id_rules.h"

#include <limits.h>
#include <string.h>

enum { DIGEST_BYTES = 16 };

struct notes {
    int64_t arrived_us;
    struct jsonbuild elements; /* the member "objects" of a list */
    struct buf *ids;           /* of a list's events, each on a line */
};

bool objects_are_noted(const struct conf_endpoint *endpoint)
{
    return conf_recurs(endpoint, NULL) && endpoint->own.object[0].where != NULL;
}

/* Adds a member with the digest of a text. */
static void add_digest(struct jsonbuild to, const char *name, const struct buf *text)
{
    unsigned char digest[DIGEST_MAX];

    if (!buf_failed(text) && digest_plain(DIGEST_SHA256, text->data, text->len, digest) == ST_OK)
        jsonbuild_encoded(to, name, ENCODE_HEX, digest, DIGEST_BYTES);
    else
        buf_starve(to.out);
}

/* Adds nothing if the event names no object. */
static void add_object(const struct conf_endpoint *e, const struct event *event, int64_t arrived_us,
                       struct jsonbuild to)
{
    SCOPED(buf) name = BUF(INT_MAX);

    if (id_read_object(&e->own, event->type, event->text, &name) || buf_failed(&name)) {
        buf_format(&name, "%s\n%s", e->policy.scheme->provider, e->name);
        add_digest(to, "object", &name);
        jsonbuild_number(to, "object_us", arrived_us);
    }
}

static void add_element(const struct request *r, int i, const struct event *event, void *out)
{
    struct notes *notes = out;

    add_object(r->endpoint, event, notes->arrived_us + i, jsonbuild_object(notes->elements, NULL));
    buf_format(notes->ids, "%s\n", event->id);
}

static enum status note_list(struct request *r, struct jsonbuild context)
{
    SCOPED(buf) ids = BUF(INT_MAX);
    struct notes notes = {clock_wall_us(), jsonbuild_array(context, "objects"), &ids};

    TRY(request_describe(r, add_element, &notes));
    add_digest(context, "list", &ids);
    return ST_OK;
}

enum status objects_note(struct request *r)
{
    struct jsonbuild context;

    if (!objects_are_noted(r->endpoint))
        return ST_OK;
    context = request_open_context(r);
    if (r->signature.signed_ms > 0)
        jsonbuild_number(context, "signed_ms", r->signature.signed_ms);
    if (r->elements.get == NULL)
        add_object(r->endpoint, &r->event, clock_wall_us(), context);
    else if (r->elements.count > 0)
        TRY(note_list(r, context));
    return buf_status(&r->context, ST_NOMEM);
}

bool objects_are_same(const struct request *a, const struct request *b)
{
    return objects_are_noted(a->endpoint) && request_has_in_context(a, "object") &&
           request_has_in_context(b, "object") &&
           strncmp(jsonpath_find(a->context.data, "object"),
                   jsonpath_find(b->context.data, "object"), 1 + 2 * DIGEST_BYTES) == 0;
}
