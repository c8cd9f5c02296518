#include "report.h"

#include "common/clock.h"
#include "common/log.h"
#include "common/text.h"
#include "provider/credential.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

enum { LOGGED_REJECTIONS_PER_SECOND = 20 };

/* Returns true if this second has had its share of logged rejections. Otherwise sets *suppressed to
 * the number of rejections that were left out since the last logged one. */
static bool rejection_is_suppressed(unsigned *suppressed)
{
    static int64_t second;
    static unsigned seen, left_out;
    int64_t now = clock_ms() / 1000;

    *suppressed = 0;
    if (now != second) {
        second = now;
        seen = 0;
    }
    if (++seen > LOGGED_REJECTIONS_PER_SECOND) {
        left_out++;
        return true;
    }
    *suppressed = left_out;
    left_out = 0;
    return false;
}

/* Adds why a request failed, with the variables or the error that explain the reason. */
static void log_cause(struct log_line *line, const struct delivery *d, enum status status)
{
    static const struct {
        enum status status;
        const char *key;
        const char *param;
    } causes[] = {
        {ST_METHOD, "method", "REQUEST_METHOD"},
        {ST_PATH, "script", "SCRIPT_NAME"},
        {ST_PATH, "path", "PATH_INFO"},
        {ST_LENGTH, "length", "CONTENT_LENGTH"},
        {ST_TOO_LARGE, "length", "CONTENT_LENGTH"},
        {ST_BODY_SHORT, "length", "CONTENT_LENGTH"},
        {ST_ENCODING, "encoding", "HTTP_CONTENT_ENCODING"},
    };

    log_text(line, "reason", status_word(status));
    for (size_t i = 0; i < ARRAY_LEN(causes); i++) {
        if (causes[i].status == status && !(status == ST_PATH && d->hides_path))
            log_text(line, causes[i].key, http_param(d->request, causes[i].param));
    }
    if (d->meant_for != NULL)
        log_text(line, "signed_for", d->meant_for->name);
    if (d->db_error[0] != '\0')
        log_text(line, "database", d->db_error);
    if (d->conf_error[0] != '\0')
        log_text(line, "configuration", d->conf_error);
    if (d->api_error[0] != '\0')
        log_text(line, "api", d->api_error);
}

static void log_signature(struct log_line *line, const struct delivery *d)
{
    const struct scheme_facts *facts = &d->signature;

    if (facts->other_key != KEY_OF_SCHEME)
        log_text(line, "hint",
                 facts->other_key == KEY_TEXT ? "it matches with key=text"
                                              : "it matches with key=base64");
    if (facts->rejected > 0)
        log_add(line, "rejected", "%d", facts->rejected);
    if (facts->other_url)
        log_text(line, "hint", facts->detail);
    else if (facts->detail[0] != '\0' && d->endpoint != NULL &&
             elements_signature_path(d->endpoint->policy.scheme) != NULL)
        log_text(line, "list", facts->detail);
    else if (facts->detail[0] != '\0')
        log_text(line, "token", facts->detail);
    if (facts->secret == 0 || d->endpoint == NULL)
        return;
    if (d->endpoint->policy.secrets.count > 0)
        log_add(line, "secret", "%d", facts->secret);
    if (facts->timed &&
        (facts->age > d->endpoint->policy.tolerance || facts->age < -d->endpoint->policy.tolerance))
        log_add(line, "skew", "%" PRId64 "s", facts->age);
}

/* A response counts with its status's own code, even if another was sent to make the provider
 * retry. */
static int counted_code(const struct http_reply *reply)
{
    return reply->failure_code != 0 ? status_http(reply->status) : http_reply_code(reply);
}

/* Returns the log level: how much a delivery needs somebody's attention. */
static int log_level_of(const struct delivery *d, int code, unsigned suppressed)
{
    const struct receive_result *result = &d->result;

    if (code >= 500)
        return LOG_ERR;
    if (code >= 400 || result->outcome == OUTCOME_PARKED || result->failure[0] != '\0' ||
        d->signature.rejected > 0 || d->lacks_envelope)
        return LOG_WARNING;
    /* Nothing but this line shows that a later secret matched, that a duplicate has another body,
     * that storing was retried, or that rejections were suppressed. */
    return d->signature.secret > 1 || result->other_body || d->tries > 1 || suppressed > 0
               ? LOG_NOTICE
               : LOG_INFO;
}

void report_log_response(const struct delivery *d)
{
    enum status status = d->reply->status;
    int code = counted_code(d->reply);
    struct log_line line;
    unsigned suppressed = 0;

    if (code >= 400 && code < 500 && rejection_is_suppressed(&suppressed))
        return;
    log_begin(&line);
    line.level = log_level_of(d, code, suppressed);
    log_add(&line, "status", "%d", http_reply_code(d->reply));
    if (d->endpoint != NULL)
        log_add(&line, "endpoint", "%s", d->endpoint->name);
    if (status == ST_OK)
        delivery_log_outcome(&line, d);
    else
        log_cause(&line, d, status);
    log_text(&line, "event", delivery_key(d, 0, &d->event));
    log_text(&line, "type", d->event.type);
    log_text(&line, "account", d->event.account);
    log_signature(&line, d);
    if (d->tries > 1)
        log_add(&line, "tries", "%d", d->tries);
    log_add(&line, "bytes", "%zu", d->body.len);
    log_add(&line, "ms", "%" PRId64, clock_ms() - d->began);
    if (suppressed > 0)
        log_add(&line, "unsaid", "%u", suppressed);
    log_end(&line);
}

/* Writes what explains a failure: the error, or the path that no endpoint has. */
static void describe_cause(const struct delivery *d, enum status status, char to[COUNTS_ERROR_MAX])
{
    const char *script = http_param(d->request, "SCRIPT_NAME");
    const char *info = http_param(d->request, "PATH_INFO");
    const char *error = d->db_error[0] != '\0'     ? d->db_error
                        : d->conf_error[0] != '\0' ? d->conf_error
                        : d->api_error[0] != '\0'  ? d->api_error
                                                   : d->signature.detail;
    char path[LOG_VALUE_MAX];

    if (error[0] != '\0' || status != ST_PATH) {
        text_clean(to, COUNTS_ERROR_MAX, error, COUNTS_ERROR_MAX, 0);
        return;
    }
    if (d->hides_path)
        script = "a path that may hold a secret", info = NULL;
    snprintf(path, sizeof(path), "%s%s", script == NULL ? "" : script, info == NULL ? "" : info);
    text_clean(to, COUNTS_ERROR_MAX, path, COUNTS_ERROR_MAX, 0);
}

/* Returns the name under which a response is counted. Tenants are counted as their section, so that
 * the cost does not grow with their number. But one tenant's wrong secret would go unnoticed among
 * the others' successes, so the rejection of a signed request counts for the tenant. */
static const char *counted_name(const struct conf_endpoint *endpoint, enum status status)
{
    bool for_tenant =
        status_http(status) / 100 == 4 && status != ST_SIG_MISSING && status != ST_LENGTH_MISSING;

    return for_tenant ? endpoint->name : endpoint->section;
}

/* Returns the endpoint that a request is for, even if its path is wrong; NULL: unknown. */
static const struct conf_endpoint *intended_endpoint(const struct delivery *d)
{
    return d->endpoint != NULL ? d->endpoint : d->meant_for;
}

static void describe_response(const struct delivery *d, enum status status,
                              struct response_count *one)
{
    const struct conf_endpoint *endpoint = intended_endpoint(d);
    const char *reason = status_word(status);

    memset(one, 0, sizeof(*one)); /* the padding too: the struct may go into a file */
    one->http = status == d->reply->status ? counted_code(d->reply) : status_http(status);
    one->test = d->test;
    one->count = 1;
    one->first = one->last = clock_wall();
    if (status == ST_OK)
        reason = outcome_word(d->challenge != NULL ? OUTCOME_IGNORED : d->result.outcome);
    else
        describe_cause(d, status, one->error);
    snprintf(one->reason, sizeof(one->reason), "%s", reason);
    if (endpoint != NULL)
        snprintf(one->endpoint, sizeof(one->endpoint), "%s", counted_name(endpoint, status));
}

/* Writes the id by which the provider's retry is recognized. Of a random id, that is the part
 * before the random digits. */
static void write_failed_id(const char *key, const struct event *event, struct failed_event *failed)
{
    const char *random = event->delivery[0] != '\0' ? strstr(key, event->delivery) : NULL;

    if (random != NULL)
        snprintf(failed->id, sizeof(failed->id), "%.*s*",
                 (int)(random - key) + EVENT_DELIVERY_DIGEST, key);
    else
        snprintf(failed->id, sizeof(failed->id), "%s", key);
}

static void count_failed_event(const struct delivery *d, int i, const struct event *event,
                               struct failed_event *failed, struct record_list *failed_events)
{
    if (event->id == NULL || event->type == NULL)
        return;
    write_failed_id(conf_recurs(intended_endpoint(d), event->type) ? event->id
                                                                   : delivery_key(d, i, event),
                    event, failed);
    text_clean(failed->type, sizeof(failed->type), event->type, sizeof(failed->type), 0);
    failed_events_add(failed_events, failed);
}

static void count_failed_events(const struct delivery *d, const struct response_count *response,
                                struct record_list *failed_events)
{
    const struct conf_endpoint *endpoint = intended_endpoint(d);
    int64_t now_ms = clock_wall_us() / 1000;
    struct failed_event failed = {.response = *response, .last_ms = (uint16_t)(now_ms % 1000)};
    int i = 0;

    failed.response.last = now_ms / 1000;
    snprintf(failed.response.endpoint, sizeof(failed.response.endpoint), "%s", endpoint->name);
    snprintf(failed.provider, sizeof(failed.provider), "%s", endpoint->policy.scheme->provider);
    if (d->elements.get == NULL) {
        count_failed_event(d, 0, &d->event, &failed, failed_events);
        return;
    }
    for (; i < d->elements.count && i < FAILED_EVENTS_MAX; i++) {
        struct event event;

        if (d->elements.get(d->elements.self, i, &event) == ST_OK)
            count_failed_event(d, i, &event, &failed, failed_events);
        event_release(&event);
    }
    failed.response.count = d->elements.count - i;
    if (failed.response.count > 0)
        failed_events_overflow(failed_events, &failed);
}

/* Failed and spooled deliveries do not count as slow, because other health findings report them. */
static void count_duration(const struct delivery *d, struct record_list *durations)
{
    int64_t ms = clock_ms() - d->began;
    bool can_be_slow =
        !d->test && d->reply->status == ST_OK && d->result.outcome != OUTCOME_SPOOLED;
    struct duration_bucket one;

    memset(&one, 0, sizeof(one)); /* the padding too: the struct may go into a file */
    memcpy(one.endpoint, d->endpoint->section, strnlen(d->endpoint->section, CONF_NAME_MAX));
    one.test = d->test;
    one.bound_ms = duration_bounds[duration_index(ms)];
    one.responses = 1;
    one.slow = can_be_slow && ms >= duration_slow_ms(d->endpoint);
    one.total_ms = one.max_ms = ms;
    one.first = one.last = clock_wall();
    durations_add(durations, &one);
}

static enum rejection_kind classify_rejection(const struct delivery *d)
{
    if (d->test)
        return REJECTION_TEST;
    if (d->signature.secret > 0 || d->signature.other_key != KEY_OF_SCHEME ||
        d->signature.other_url || d->meant_for != NULL)
        return REJECTION_AUTHENTIC;
    if (d->reply->status == ST_SIG_FORGED || d->reply->status == ST_SIG_CLAIM ||
        d->reply->status == ST_KEYS_LIMIT || d->reply->status == ST_SIG_IN_FORM ||
        (d->reply->status != ST_SIG_MALFORMED && d->endpoint != NULL &&
         scheme_header_arrived(d->endpoint->policy.scheme, d->request)))
        return REJECTION_SIGNED;
    return REJECTION_UNSIGNED;
}

static void write_hint(const struct delivery *d, enum status status, struct rejection *r)
{
    const struct credential_hint hint = credential_hint(
        d->endpoint != NULL ? credential_variant(&d->endpoint->policy) : NULL, status);

    if (d->signature.other_key != KEY_OF_SCHEME)
        snprintf(r->hint, sizeof(r->hint),
                 "the signature matches with key=%s: set it for this endpoint",
                 d->signature.other_key == KEY_TEXT ? "text" : "base64");
    else if (d->signature.detail[0] != '\0')
        text_clean(r->hint, sizeof(r->hint), d->signature.detail, sizeof(r->hint), 0);
    else
        snprintf(r->hint, sizeof(r->hint), "%s%s%s", hint.problem, hint.advice != NULL ? "; " : "",
                 hint.advice != NULL ? hint.advice : "");
}

/* Prefers the declared length, because the body may be unread. */
static int64_t body_size(const struct delivery *d)
{
    uint64_t length;

    if (http_length(d->request, &length) == ST_OK && length <= INT64_MAX)
        return (int64_t)length;
    return d->body.len > 0 ? (int64_t)d->body.len : -1;
}

/* Describes the request without its secrets. Those of all endpoints are removed, because a provider
 * may have been given another endpoint's URL. */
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

static void sample_rejection(const struct delivery *d, enum status status, const struct conf *conf,
                             struct record_list *rejections)
{
    const struct conf_endpoint *endpoint = intended_endpoint(d);
    const char *address = http_param(d->request, "REMOTE_ADDR");
    struct rejection r;

    memset(&r, 0, sizeof(r));
    if (summarize(d, conf, endpoint, &r.request) != ST_OK)
        return;
    r.request.client_hash += (uint32_t)status; /* different reasons are not redundant */
    snprintf(r.endpoint, sizeof(r.endpoint), "%s", endpoint != NULL ? endpoint->name : "");
    snprintf(r.reason, sizeof(r.reason), "%s", status_word(status));
    text_clean(r.address, sizeof(r.address), address != NULL ? address : "", sizeof(r.address), 0);
    write_hint(d, status, &r);
    r.kind = classify_rejection(d);
    r.http = http_reply_code(d->reply);
    r.timed = d->signature.claimed_time != 0;
    r.skew = clock_wall() - d->signature.claimed_time;
    r.at_us = clock_wall_us();
    r.bytes = body_size(d);
    rejections_add(rejections, &r);
}

/* The provider got a success, and will not send these elements again. Each counts as a rejection.
 */
static void count_rejected_elements(const struct delivery *d, const struct conf *conf,
                                    struct response_counts *counts)
{
    struct response_count elements;

    describe_response(d, ST_SIG_ELEMENT, &elements);
    text_clean(elements.error, sizeof(elements.error), d->signature.detail, sizeof(elements.error),
               0);
    elements.count = d->signature.rejected;
    response_counts_add(counts, &elements);
    sample_rejection(d, ST_SIG_ELEMENT, conf, &counts->rejections);
}

void report_count_response(const struct delivery *d, const struct conf *conf,
                           struct response_counts *counts)
{
    /* Earlier releases counted every request that got ST_METHOD, so health ignores that reason. */
    const enum status status = d->reply->status == ST_METHOD ? ST_SIG_NOT_POST : d->reply->status;
    struct response_count one;

    describe_response(d, status, &one);
    response_counts_add(counts, &one);
    if ((one.http >= 500 || d->meant_for != NULL) && d->verified != NULL && d->challenge == NULL) {
        count_failed_events(d, &one, &counts->failed_events);
        counts->urgent |= d->test;
    }
    if (conf != NULL && status_http(status) / 100 == 4)
        sample_rejection(d, status, conf, &counts->rejections);
    else if (d->verified != NULL)
        count_duration(d, &counts->durations);
    if (d->reply->status == ST_OK && d->signature.rejected > 0)
        count_rejected_elements(d, conf, counts);
}
