#include "stats/rejections.h"

#include "common/jsonbuild.h"
#include "conf/tenant.h"

#include <stdlib.h>
#include <string.h>

const char *const rejection_kinds[REJECTION_KINDS] = {
    [REJECTION_AUTHENTIC] = "authentic",
    [REJECTION_SIGNED] = "signed",
    [REJECTION_UNSIGNED] = "unsigned",
    [REJECTION_TEST] = "test",
};

static const struct {
    enum status reason;
    const char *text;
} advice[] = {
    {ST_SIG_FORGED, "check that the secret matches the provider's for this endpoint"},
    {ST_SIG_MISSING, "set the secret at the provider, and let proxies pass its signature header"},
    {ST_SIG_MALFORMED,
     "check that the endpoint's provider and signature format match the sender's"},
    {ST_SIG_STALE, "check this host's clock, and the endpoint's tolerance"},
    {ST_SIG_EARLY, "check this host's clock"},
    {ST_TOO_LARGE, "raise the endpoint's max_body"},
    {ST_ENCODING, "turn off compression at the sender"},
    {ST_PATH, "correct the URL at the provider, or the endpoint's path"},
};

const char *rejection_advice(const char *reason)
{
    for (size_t i = 0; i < ARRAY_LEN(advice); i++) {
        if (strcmp(reason, status_word(advice[i].reason)) == 0)
            return advice[i].text;
    }
    return NULL;
}

/* Multiplies a sample's rank by age among those of its sender with that among those of its client
 * software. So a flood displaces itself, whether it varies its address or its headers, and also
 * behind a proxy. hookonce_keep_rejections applies the same rule to the table. */
static int redundancy(const struct rejection *r, struct rejection *const *group, int count)
{
    int by_sender = 0, by_client = 0;

    for (int i = 0; i < count; i++) {
        if (group[i]->at_us < r->at_us)
            continue;
        by_sender += group[i]->request.sender_hash == r->request.sender_hash;
        by_client += group[i]->request.client_hash == r->request.client_hash;
    }
    return by_sender * by_client;
}

/* Prefers the oldest among equals. */
static struct rejection *most_redundant(struct rejection *const *group, int count)
{
    struct rejection *worst = group[0];
    int most = 0;

    for (int i = 0; i < count; i++) {
        int score = redundancy(group[i], group, count);

        if (score > most || (score == most && group[i]->at_us < worst->at_us)) {
            worst = group[i];
            most = score;
        }
    }
    return worst;
}

void rejections_add(struct rejections *all, const struct rejection *one)
{
    struct rejection *grown = realloc(all->of, ((size_t)all->count + 1) * sizeof(*grown));
    struct rejection *group[REJECTIONS_KEPT + 1];
    int count = 0;

    if (grown == NULL)
        return;
    all->of = grown;
    memcpy(&grown[all->count++], one, sizeof(*one));
    for (int i = 0; i < all->count && count <= REJECTIONS_KEPT; i++) {
        if (grown[i].kind == one->kind && tenant_same_section(grown[i].endpoint, one->endpoint))
            group[count++] = &grown[i];
    }
    if (count > REJECTIONS_KEPT)
        memmove(most_redundant(group, count), &grown[--all->count], sizeof(*one));
}

static void add_sample(struct jsonbuild list, const struct rejection *r)
{
    struct jsonbuild item = jsonbuild_add(list, NULL, json_object_new_object());

    jsonbuild_number(item, "at_us", r->at_us);
    jsonbuild_text(item, "endpoint", r->endpoint);
    jsonbuild_text(item, "kind", rejection_kinds[r->kind]);
    jsonbuild_number(item, "status", r->http);
    jsonbuild_text(item, "reason", r->reason);
    jsonbuild_text(item, "hint", r->hint);
    jsonbuild_text(item, "address", r->address);
    if (r->bytes >= 0)
        jsonbuild_number(item, "bytes", r->bytes);
    if (r->timed)
        jsonbuild_number(item, "skew_seconds", r->skew);
    jsonbuild_text(item, "request", r->request.json);
    jsonbuild_number(item, "sender_hash", r->request.sender_hash);
    jsonbuild_number(item, "client_hash", r->request.client_hash);
}

void rejections_json(const struct rejections *all, struct buf *out)
{
    struct jsonbuild list = {.out = out};

    if (all->count == 0)
        return;
    list.node = json_object_new_array();
    for (int i = 0; i < all->count; i++)
        add_sample(list, &all->of[i]);
    jsonbuild_finish(list);
}

void rejections_release(struct rejections *all)
{
    free(all->of);
    *all = (struct rejections){0};
}
