#include "misrouted.h"

#include "common/clock.h"
#include "provider/test_mark.h"

/* Work is estimated in bytes hashed. */
enum { BODY_MAX = 1 << 20, BUDGET = 4 << 20, HMAC_COST = 2048, PUBKEY_COST = 128 << 10 };

/* Returns the cost of verifying the request; 0: it lacks the signature's header, or a certificate
 * would have to be fetched. */
static int64_t cost_of(const struct scheme_policy *policy, const struct delivery *d)
{
    int64_t cost = 0;

    for (const struct scheme *s = policy->scheme; s != NULL; s = s->next_variant) {
        const char *header = scheme_header(s);

        if (s->certificate != NULL && policy->certificate == NULL)
            return 0;
        if (header == NULL || http_header(d->request, header) != NULL ||
            http_header(d->request, TEST_MARK_HEADER) != NULL)
            cost +=
                (int64_t)d->body.len + (s->algorithm == ALGORITHM_HMAC ? HMAC_COST : PUBKEY_COST);
    }
    return cost * policy->secrets.count;
}

static bool read_small_body(struct delivery *d)
{
    uint64_t length;

    return http_length(d->request, &length) == ST_OK &&
           (length == HTTP_LENGTH_UNKNOWN || length <= BODY_MAX) &&
           http_body(d->request, length, BODY_MAX, &d->body) == ST_OK;
}

static bool verifies(const struct scheme_policy *policy, const struct delivery *d)
{
    struct scheme_facts facts;
    struct verified *verified;
    enum status status =
        scheme_verify(policy, d->request, &d->body, clock_wall(), &facts, &verified);

    verified_free(verified);
    return status == ST_OK;
}

void misrouted_identify(const struct conf *conf, struct delivery *d)
{
    int64_t spent = 0;

    for (int i = 0; i < conf->count && spent < BUDGET && d->meant_for == NULL; i++) {
        const struct conf_endpoint *e = &conf->endpoints[i];

        if (e->wrong != NULL || cost_of(&e->policy, d) == 0)
            continue;
        if (spent == 0 && !read_small_body(d))
            return;
        spent += cost_of(&e->policy, d);
        d->test = test_mark_valid(&e->policy, d->request, &d->body);
        if (d->test || verifies(&e->policy, d))
            d->meant_for = e;
    }
}
