/* Decides which types a provider sends to an endpoint. Stripe's GET /v2/core/event_destinations
 * lists the webhook endpoints, with the types and the time of the last change. A restricted key
 * needs the right to read the list. (Stripe API reference: event destinations.) */
#include "reconcile/reconcile.h"

#include "provider/field.h"

#include <json-c/json_tokener.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static const char list_path[] =
    "/v2/core/event_destinations?include%5B0%5D=webhook_endpoint.url&limit=100";

struct reconcile_sent {
    int count;                         /* 0: the provider does not say */
    struct reconcile_destination of[]; /* destinations whose URL leads to the endpoint */
};

bool reconcile_thin(const char *type)
{
    return strncmp(type, "v1.", 3) == 0 || strncmp(type, "v2.", 3) == 0;
}

/* Returns the header for a path. The shipped handlers were written for the API v1 objects of this
 * version; objects of API v2 came with later versions, and the newest version has all. Events of
 * /v1/events keep their own version. */
const char *reconcile_version(const char *path)
{
    return strncmp(path, "/v2/", 4) == 0 ? "Stripe-Version: 2026-09-30.endive\n"
                                         : "Stripe-Version: 2025-03-31.basil\n";
}

static bool lists(struct json_object *list, const char *text, const char *other)
{
    size_t len = json_object_is_type(list, json_type_array) ? json_object_array_length(list) : 0;
    const char *item;

    for (size_t i = 0; i < len; i++) {
        item = json_object_get_string(json_object_array_get_idx(list, i));
        if (item != NULL && (strcmp(item, text) == 0 || strcmp(item, other) == 0))
            return true;
    }
    return false;
}

/* A subscribed type may end in a wildcard. */
static bool subscribes(struct json_object *types, const char *type)
{
    size_t count =
        json_object_is_type(types, json_type_array) ? json_object_array_length(types) : 0;

    for (size_t i = 0; i < count; i++) {
        const char *name = json_object_get_string(json_object_array_get_idx(types, i));
        size_t len = name == NULL ? 0 : strcspn(name, "*");

        if (name != NULL && strncmp(name, type, len + (name[len] != '*')) == 0)
            return true;
    }
    return false;
}

enum status reconcile_sent_reset(struct reconcile *r)
{
    reconcile_sent_free(r->sent);
    r->sent = calloc(1, sizeof(*r->sent));
    return r->sent == NULL ? ST_NOMEM : ST_OK;
}

enum status reconcile_sent_add(struct reconcile *r, const struct reconcile_destination *d)
{
    struct reconcile_sent *sent =
        realloc(r->sent, sizeof(*sent) + (size_t)(r->sent->count + 1) * sizeof(*d));

    if (sent == NULL)
        return ST_NOMEM;
    r->sent = sent;
    sent->of[sent->count++] = *d;
    json_object_get(d->types);
    return ST_OK;
}

static bool leads_here(const struct reconcile *r, struct json_object *json)
{
    struct json_object *member = field_walk(json, "webhook_endpoint.url");
    const char *text =
        json_object_is_type(member, json_type_string) ? json_object_get_string(member) : "";
    char url[1024];

    snprintf(url, sizeof(url), "%.*s", (int)strcspn(text, "?#"), text);
    return conf_url_reaches(r->conf, url, r->endpoint);
}

static void read_destination(struct json_object *json, struct reconcile_destination *d)
{
    const char *text;

    memset(d, 0, sizeof(*d));
    d->thin = field_text(json, "event_payload", 32, &text) == FIELD_OK && strcmp(text, "thin") == 0;
    d->own = lists(field_get(json, "events_from"), "self", "@self");
    if (field_text(json, "updated", 64, &text) == FIELD_OK)
        d->changed = reconcile_read_time(text);
    d->types = field_get(json, "enabled_events");
}

/* Keeps the destinations that lead to the endpoint; none without a list. */
static enum status keep_destinations(struct reconcile *r, struct json_object *list)
{
    size_t len = json_object_is_type(list, json_type_array) ? json_object_array_length(list) : 0;
    enum status status = reconcile_sent_reset(r);

    for (size_t i = 0; i < len && status == ST_OK; i++) {
        struct json_object *json = json_object_array_get_idx(list, i);
        struct reconcile_destination d;

        read_destination(json, &d);
        if (leads_here(r, json))
            status = reconcile_sent_add(r, &d);
    }
    return status;
}

enum status reconcile_sent_read(struct reconcile *r)
{
    struct web_response answer = {.code = 0};
    struct json_object *json = NULL;
    struct buf url;
    enum status status;

    buf_init(&url, 4096);
    buf_format(&url, "%s%s", r->api, list_path);
    status = buf_failed(&url)
                 ? reconcile_fail(r, ST_NOMEM, "out of memory")
                 : reconcile_ask(r, url.data, reconcile_version(list_path), false, &answer);
    if (status == ST_OK && answer.body.data != NULL)
        json = json_tokener_parse(answer.body.data);
    if (status == ST_REFUSED && !reconcile_refused(&answer))
        status = ST_OK; /* the key may not read the list */
    /* A part of the list counts as none: a missing destination may have the same URL. */
    if (status == ST_OK)
        status = keep_destinations(
            r, field_get(json, "next_page_url") == NULL ? field_get(json, "data") : NULL);
    json_object_put(json);
    buf_release(&answer.body);
    buf_release(&url);
    return status;
}

/* Several destinations may lead to the endpoint, when other hosts have the same path: a type is
 * sure only if all of them get it, and none was changed after the event. Before a change another
 * program may have got the type, or the endpoint a type that is sent elsewhere now. */
enum reconcile_sending reconcile_sends(const struct reconcile_sent *sent, const char *type,
                                       int64_t created, bool trusted)
{
    int of_kind = 0, sending = 0, sure = 0, changed = 0;

    for (int i = 0; i < sent->count; i++) {
        const struct reconcile_destination *d = &sent->of[i];

        if (d->thin != reconcile_thin(type))
            continue;
        of_kind++;
        changed += d->changed > created;
        if (!d->own || !subscribes(d->types, type))
            continue;
        sending++;
        sure += trusted || (!d->undated && d->changed <= created);
    }
    if (of_kind > 0 && sending == 0 && changed == 0)
        return SENDS_NOT;
    return of_kind > 0 && sure == of_kind ? SENDS : SENDS_PERHAPS;
}

bool reconcile_sends_thin(const struct reconcile_sent *sent)
{
    for (int i = 0; i < sent->count; i++) {
        if (sent->of[i].thin)
            return true;
    }
    return false;
}

void reconcile_sent_free(struct reconcile_sent *sent)
{
    for (int i = 0; sent != NULL && i < sent->count; i++)
        json_object_put(sent->of[i].types);
    free(sent);
}
