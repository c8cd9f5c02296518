#include "stats/rejections.h"

#include "conf/tenant.h"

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

/* A flood of junk must displace its own samples, not those of other senders, whether it varies its
 * address or its headers, and also behind a proxy. So a sample is ranked twice, newest first: among
 * those of its sender, and among those of its client software. The product of the two ranks is its
 * redundancy. hookonce_keep_rejections applies the same rule to the table. */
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

void rejections_add(struct record_list *rejections, const struct rejection *sample)
{
    struct rejection *group[REJECTIONS_KEPT + 1], *all;
    int count = 0;

    record_list_append(rejections, sample, sizeof(*sample));
    all = rejections->records;
    for (int i = 0; i < rejections->count && count <= REJECTIONS_KEPT; i++) {
        if (all[i].kind == sample->kind && tenant_same_section(all[i].endpoint, sample->endpoint))
            group[count++] = &all[i];
    }
    if (count > REJECTIONS_KEPT)
        memmove(most_redundant(group, count), &all[--rejections->count], sizeof(*sample));
}
