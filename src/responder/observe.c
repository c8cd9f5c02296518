#include "observe.h"

#include "common/clock.h"
#include "common/text.h"

#include <string.h>

/* Failed and spooled deliveries are never slow: they have findings of their own. */
static void observe_duration(const struct delivery *d, struct durations *all)
{
    int64_t ms = clock_ms() - d->began;
    bool judged = !d->test && d->reply->status == ST_OK && d->result.outcome != OUTCOME_SPOOLED;
    struct duration_bucket one;

    memset(&one, 0, sizeof(one)); /* the padding too: the struct may go into a file */
    memcpy(one.endpoint, d->endpoint->section, strnlen(d->endpoint->section, CONF_NAME_MAX));
    one.test = d->test;
    one.bound_ms = duration_bounds[duration_index(ms)];
    one.responses = 1;
    one.slow = judged && ms >= duration_slow_ms(d->endpoint);
    one.total_ms = one.max_ms = ms;
    one.first = one.last = clock_wall();
    durations_add(all, &one);
}

static bool has_signature_header(const struct delivery *d)
{
    const struct scheme *s = d->endpoint != NULL ? d->endpoint->policy.scheme : NULL;

    for (; s != NULL; s = s->next_variant) {
        if (scheme_header(s) != NULL && http_header(d->request, scheme_header(s)) != NULL)
            return true;
    }
    return false;
}

static enum rejection_kind kind_of(const struct delivery *d)
{
    if (d->test)
        return REJECTION_TEST;
    if (d->signature.secret > 0 || d->signature.other_key != KEY_OF_SCHEME || d->meant_for != NULL)
        return REJECTION_AUTHENTIC;
    if (d->reply->status == ST_SIG_FORGED ||
        (d->reply->status != ST_SIG_MALFORMED && has_signature_header(d)))
        return REJECTION_SIGNED;
    return REJECTION_UNSIGNED;
}

static void write_hint(const struct delivery *d, struct rejection *r)
{
    const char *advice = rejection_advice(r->reason);

    if (d->signature.other_key != KEY_OF_SCHEME)
        snprintf(r->hint, sizeof(r->hint),
                 "the signature matches with key=%s: set it for this endpoint",
                 d->signature.other_key == KEY_TEXT ? "text" : "base64");
    else
        snprintf(r->hint, sizeof(r->hint), "%s%s%s", status_text(d->reply->status),
                 advice != NULL ? "; " : "", advice != NULL ? advice : "");
}

/* Prefers the declared length, because the body may be unread. */
static int64_t size_of(const struct delivery *d)
{
    uint64_t length;

    if (http_length(d->request, &length) == ST_OK && length <= INT64_MAX)
        return (int64_t)length;
    return d->body.len > 0 ? (int64_t)d->body.len : -1;
}

/* Knows the secrets of all endpoints: a provider may have been given the wrong URL. */
static enum status summarize(const struct delivery *d, const struct conf *conf,
                             const struct conf_endpoint *endpoint, struct request_summary *summary)
{
    const struct scheme_policy *policies[CONF_ENDPOINTS_MAX + 2] = {NULL};
    const struct summary_rules rules = {.scheme = endpoint != NULL ? endpoint->policy.scheme : NULL,
                                        .hides_path = d->hides_path,
                                        .policies = policies};
    int count = 0;

    if (d->tenant != NULL)
        policies[count++] = &d->tenant->endpoint.policy;
    for (int i = 0; i < conf->count; i++) {
        if (conf->endpoints[i].wrong == NULL)
            policies[count++] = &conf->endpoints[i].policy;
    }
    return request_summarize(&rules, d->request, summary);
}

static void observe_rejection(const struct delivery *d, const struct conf *conf,
                              struct rejections *all)
{
    const struct conf_endpoint *endpoint = d->endpoint != NULL ? d->endpoint : d->meant_for;
    const char *address = http_param(d->request, "REMOTE_ADDR");
    struct rejection r;

    memset(&r, 0, sizeof(r));
    if (summarize(d, conf, endpoint, &r.request) != ST_OK)
        return;
    r.request.client_hash += (uint32_t)d->reply->status; /* another reason is no repetition */
    snprintf(r.endpoint, sizeof(r.endpoint), "%s", endpoint != NULL ? endpoint->name : "");
    snprintf(r.reason, sizeof(r.reason), "%s", status_word(d->reply->status));
    text_clean(r.address, sizeof(r.address), address != NULL ? address : "", sizeof(r.address), 0);
    write_hint(d, &r);
    r.kind = kind_of(d);
    r.http = http_reply_code(d->reply);
    r.timed = d->signature.claimed_time != 0;
    r.skew = clock_wall() - d->signature.claimed_time;
    r.at_us = clock_wall_us();
    r.bytes = size_of(d);
    rejections_add(all, &r);
}

void observe_response(const struct delivery *d, const struct conf *conf,
                      struct response_counts *counts)
{
    if (conf != NULL && status_http(d->reply->status) / 100 == 4)
        observe_rejection(d, conf, &counts->rejections);
    else if (d->verified != NULL)
        observe_duration(d, &counts->durations);
}
