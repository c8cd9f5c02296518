/* A provider lists the events of the whole account, but sends each webhook only the types that it
 * subscribes to. The subscriptions therefore tell whether an event was for the endpoint. */
#include "reconcile_internal.h"

#include <stdlib.h>
#include <string.h>

struct subscriptions {
    int count; /* 0: unknown */
    struct subscription of[];
};

bool reconcile_is_thin(const char *type)
{
    return strncmp(type, "v1.", 3) == 0 || strncmp(type, "v2.", 3) == 0;
}

bool reconcile_type_matches(const char *pattern, const char *type)
{
    const size_t len = strcspn(pattern, "*");

    return strncmp(pattern, type, len + (pattern[len] != '*')) == 0;
}

/* A subscribed type may end in a wildcard. */
static bool subscribes(struct json_object *types, const char *type)
{
    size_t count =
        json_object_is_type(types, json_type_array) ? json_object_array_length(types) : 0;

    for (size_t i = 0; i < count; i++) {
        const char *name = json_object_get_string(json_object_array_get_idx(types, i));

        if (name != NULL && reconcile_type_matches(name, type))
            return true;
    }
    return false;
}

enum status subscriptions_reset(struct reconcile *r)
{
    subscriptions_free(r->subscriptions);
    subscriptions_free(r->webhooks);
    r->subscriptions = calloc(1, sizeof(*r->subscriptions));
    r->webhooks = calloc(1, sizeof(*r->webhooks));
    return r->subscriptions == NULL || r->webhooks == NULL ? ST_NOMEM : ST_OK;
}

static enum status append(struct subscriptions **list, const struct subscription *s)
{
    struct subscriptions *longer =
        realloc(*list, sizeof(*longer) + (size_t)((*list)->count + 1) * sizeof(*s));

    if (longer == NULL)
        return ST_NOMEM;
    *list = longer;
    longer->of[longer->count++] = *s;
    json_object_get(s->types);
    return ST_OK;
}

enum status subscriptions_add(struct reconcile *r, const struct subscription *s)
{
    enum status status = append(&r->webhooks, s);

    return status == ST_OK && s->matches ? append(&r->subscriptions, s) : status;
}

static bool in_scope(const struct reconcile *r, const struct subscription *s)
{
    return r->account != NULL ? s->connected : s->own;
}

/* Stripe has separate webhooks for a platform's own events and for those of connected accounts, and
 * an endpoint with an account key may have both. Returns whether only those in scope count. */
static bool has_own_scope(const struct reconcile *r)
{
    for (int i = 0; strcmp(r->endpoint->account, "none") != 0 && i < r->subscriptions->count; i++) {
        if (in_scope(r, &r->subscriptions->of[i]))
            return true;
    }
    return false;
}

/* Several webhooks may match the endpoint, because other hosts can have the same path. The result
 * is certain only if all of them agree, and none was changed after the event: before a change, the
 * type may have gone to another program, or to this endpoint although it goes elsewhere today. */
enum subscribed subscriptions_cover(const struct reconcile *r, const char *type, int64_t created)
{
    const struct subscriptions *subscriptions = r->subscriptions;
    bool scoped = has_own_scope(r);
    bool named = r->account != NULL && strcmp(r->account, r->endpoint->account) == 0;
    int of_kind = 0, sending = 0, sure = 0, changed = 0;

    for (int i = 0; i < subscriptions->count; i++) {
        const struct subscription *s = &subscriptions->of[i];

        if (s->thin != reconcile_is_thin(type) || (scoped && !in_scope(r, s)))
            continue;
        of_kind++;
        changed += s->changed > created;
        if (!(named || in_scope(r, s)) || !subscribes(s->types, type))
            continue;
        sending++;
        sure += r->sends_held || (!s->undated && s->changed <= created);
    }
    /* Stripe lists an event in both styles, thin and snapshot, and a webhook keeps its style. But a
     * webhook that is newer than the event may have replaced one of the other style. */
    if (of_kind == 0)
        return subscriptions_known(subscriptions) && subscriptions_newest(subscriptions) <= created
                   ? SUBSCRIBED_NO
                   : SUBSCRIBED_MAYBE;
    if (sending == 0 && changed == 0)
        return SUBSCRIBED_NO;
    return sure == of_kind ? SUBSCRIBED_YES : SUBSCRIBED_MAYBE;
}

struct recipients subscriptions_recipients(const struct reconcile *r,
                                           const struct provider_event *event)
{
    struct recipients to = {0};
    bool enabled = false, others = false;

    for (int i = 0; r->webhooks != NULL && i < r->webhooks->count; i++) {
        const struct subscription *s = &r->webhooks->of[i];
        bool is_endpoint = s->leads_here && !s->at_route;
        bool changed = s->changed > event->created;

        if (s->thin != reconcile_is_thin(event->type) || !in_scope(r, s))
            continue;
        to.endpoint |= is_endpoint;
        enabled |= is_endpoint && !s->disabled;
        to.endpoint_changed |= is_endpoint && changed;
        if (!subscribes(s->types, event->type) || (s->disabled && !changed))
            continue;
        to.count++;
        others |= !is_endpoint;
        to.route |= s->at_route;
        if (!is_endpoint && s->changed > to.others_changed)
            to.others_changed = s->changed;
    }
    to.replaced = to.endpoint && !enabled && others;
    return to;
}

bool subscriptions_have_route(const struct subscriptions *subscriptions)
{
    for (int i = 0; i < subscriptions->count; i++) {
        if (subscriptions->of[i].at_route)
            return true;
    }
    return false;
}

bool subscriptions_known(const struct subscriptions *subscriptions)
{
    return subscriptions->count > 0;
}

bool subscriptions_have_thin(const struct subscriptions *subscriptions)
{
    for (int i = 0; i < subscriptions->count; i++) {
        if (subscriptions->of[i].thin)
            return true;
    }
    return false;
}

bool subscriptions_have_connected_thin(const struct subscriptions *subscriptions)
{
    for (int i = 0; i < subscriptions->count; i++) {
        const struct subscription *s = &subscriptions->of[i];

        if (s->thin && s->connected && !s->disabled)
            return true;
    }
    return false;
}

int64_t subscriptions_newest(const struct subscriptions *subscriptions)
{
    int64_t newest = 0;

    for (int i = 0; i < subscriptions->count; i++) {
        if (subscriptions->of[i].created > newest)
            newest = subscriptions->of[i].created;
    }
    return newest;
}

void subscriptions_free(struct subscriptions *subscriptions)
{
    for (int i = 0; subscriptions != NULL && i < subscriptions->count; i++)
        json_object_put(subscriptions->of[i].types);
    free(subscriptions);
}
