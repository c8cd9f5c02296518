/* Finds the endpoint among the account's webhooks. The secret identifies it: a sandbox or another
 * account may have a webhook with the same URL. */
#include "list_api.h"

#include "common/digest.h"
#include "common/jsonpath.h"

#include <string.h>

enum match { MATCH_NONE, MATCH_URL, MATCH_SECRET };

static bool is_forbidden(int code)
{
    return code == 403 || code == 404;
}

/* Leaves *match unchanged if the provider does not show the secret. */
static void match_secret(const struct reconcile *r, const char *json, enum match *match)
{
    const struct secrets *own = &r->endpoint->policy.secrets;
    char secret[512];

    if (!list_text(list_find(json, r->provider->list->webhooks.secret), secret, sizeof(secret)))
        return;
    *match = MATCH_NONE;
    for (int i = 0; i < own->count; i++) {
        if (digest_compare(secret, strlen(secret), own->of[i].text, own->of[i].len) == ST_OK)
            *match = MATCH_SECRET;
    }
    explicit_bzero(secret, sizeof(secret));
}

static enum status match_detail(struct reconcile *r, const char *id, enum match *match)
{
    struct web_response answer = {.code = 0};
    struct buf url;
    enum status status;

    buf_init(&url, 8192);
    buf_format(&url, "%s%s", r->api, r->provider->list->webhooks.detail_path);
    list_escape(id, &url);
    status = buf_failed(&url) ? ST_NOMEM : list_request(r, url.data, NULL, &answer);
    if (status == ST_OK)
        match_secret(r, answer.body.data, match);
    buf_wipe(&answer.body);
    buf_release(&url);
    return is_forbidden(answer.code) ? ST_OK : status;
}

static enum status match_webhook(struct reconcile *r, const char *id, const char *item,
                                 enum match *match)
{
    const struct list_webhooks *w = &r->provider->list->webhooks;
    char url[4096];

    list_text(list_find(item, w->url), url, sizeof(url));
    url[strcspn(url, "?#")] = '\0';
    *match = conf_url_reaches(r->conf, url, r->endpoint) ? MATCH_URL : MATCH_NONE;
    match_secret(r, item, match);
    return w->detail_path == NULL ? ST_OK : match_detail(r, id, match);
}

/* Returns an array of the subscribed types; NULL without memory. */
static struct json_object *read_types(const struct list_webhooks *w, const char *item)
{
    struct json_object *types = json_object_new_array(), *name;
    const char *type = list_first(list_find(item, w->types));
    char text[256];

    for (; types != NULL && type != NULL; type = jsonpath_next(type)) {
        list_text(jsonpath_find(type, w->type_name), text, sizeof(text));
        name = json_object_new_string(text);
        if (name == NULL || json_object_array_add(types, name) != 0) {
            json_object_put(name);
            json_object_put(types);
            return NULL;
        }
    }
    return types;
}

static enum status keep_webhook(struct reconcile *r, const char *item)
{
    const struct list_webhooks *w = &r->provider->list->webhooks;
    struct reconcile_destination d = {.types = read_types(w, item)};
    char text[64];
    enum status status;

    list_text(list_find(item, w->traffic), text, sizeof(text));
    d.own = strcmp(text, "simulation") != 0;
    list_text(list_find(item, w->changed), text, sizeof(text));
    d.changed = reconcile_read_time(text);
    d.undated = d.changed == 0;
    list_text(list_find(item, w->version), r->usual_version, sizeof(r->usual_version));
    status = d.types == NULL ? ST_NOMEM : reconcile_sent_add(r, &d);
    json_object_put(d.types);
    return status;
}

static enum status visit_webhook(struct list_walk *walk, const char *id, const char *item)
{
    enum match *best = walk->self, match;
    enum status status = match_webhook(walk->r, id, item, &match);

    if (status != ST_OK || match == MATCH_NONE)
        return status;
    if (match > *best)
        *best = match;
    return keep_webhook(walk->r, item);
}

enum status list_read_webhooks(struct reconcile *r, bool *proven)
{
    enum match best = MATCH_NONE;
    struct list_walk walk = {
        .r = r, .format = &r->provider->list->webhooks.list, .visit = visit_webhook, .self = &best};
    enum status status;

    *proven = false;
    if (walk.format->path == NULL)
        return ST_OK;
    status = reconcile_sent_reset(r);
    if (status == ST_OK)
        status = list_walk(&walk);
    if (is_forbidden(walk.code))
        return reconcile_sent_reset(r);
    *proven = best == MATCH_SECRET;
    if (status == ST_OK && best == MATCH_NONE)
        return reconcile_fail(r, ST_CONF,
                              "no webhook of api_key's account has this endpoint's secret: check "
                              "that api_key, api and secret belong to the same account and "
                              "environment (sandbox or live)");
    return status;
}
