#include "report.h"

#include "common/clock.h"
#include "common/log.h"
#include "common/text.h"
#include "junk.h"
#include "provider/credential.h"
#include "provider/test_mark.h"
#include "stats/refusals.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

enum { LOGGED_REJECTIONS_PER_SECOND = 20, HEADER_VALUE_MAX = 500 };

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
static void log_cause(struct log_line *line, const struct request *r, enum status status)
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
        if (causes[i].status == status && !(status == ST_PATH && r->hides_path))
            log_text(line, causes[i].key, http_param(r->http, causes[i].param));
    }
    if (r->meant_for != NULL)
        log_text(line, "signed_for", r->meant_for->name);
    if (r->db_error[0] != '\0')
        log_text(line, "database", r->db_error);
    if (r->result.awaits_retry)
        log_add(line, "kept", "yes");
    if (r->conf_error[0] != '\0')
        log_text(line, "configuration", r->conf_error);
    if (r->api_error[0] != '\0')
        log_text(line, "api", r->api_error);
}

static void log_signature(struct log_line *line, const struct request *r)
{
    const struct scheme_facts *facts = &r->signature;

    if (facts->other_key != KEY_OF_SCHEME)
        log_text(line, "hint",
                 facts->other_key == KEY_TEXT ? "it matches with key=text"
                                              : "it matches with key=base64");
    if (facts->rejected > 0)
        log_add(line, "rejected", "%d", facts->rejected);
    if (facts->other_url)
        log_text(line, "hint", facts->detail);
    else if (facts->detail[0] != '\0' && r->endpoint != NULL &&
             elements_signature_path(r->endpoint->policy.scheme) != NULL)
        log_text(line, "list", facts->detail);
    else if (facts->detail[0] != '\0')
        log_text(line, "token", facts->detail);
    if (facts->secret == 0 || r->endpoint == NULL)
        return;
    if (r->endpoint->policy.secrets.count > 0)
        log_add(line, "secret", "%d", facts->secret);
    if (facts->timed &&
        (facts->age > r->endpoint->policy.tolerance || facts->age < -r->endpoint->policy.tolerance))
        log_add(line, "skew", "%" PRId64 "s", facts->age);
}

/* A response counts with its status's own code, even if another was sent to make the provider
 * retry. */
static int counted_code(const struct http_reply *reply)
{
    return reply->failure_code != 0 ? status_http(reply->status) : http_reply_code(reply);
}

/* Returns the log level: how much a request needs somebody's attention. */
static int log_level_of(const struct request *r, int code, unsigned suppressed)
{
    const struct receive_result *result = &r->result;

    if (code >= 500)
        return LOG_ERR;
    if (code >= 400 || result->outcome == OUTCOME_PARKED || result->failure[0] != '\0' ||
        r->signature.rejected > 0 || r->lacks_envelope)
        return LOG_WARNING;
    /* Nothing but this line shows that a later secret matched, that a duplicate has another body,
     * that storing was retried, or that rejections were suppressed. */
    return r->signature.secret > 1 || result->other_body || r->tries > 1 || suppressed > 0
               ? LOG_NOTICE
               : LOG_INFO;
}

void report_log_response(const struct request *r)
{
    enum status status = r->reply->status;
    int code = counted_code(r->reply);
    struct log_line line;
    unsigned suppressed = 0;

    if (code >= 400 && code < 500 && rejection_is_suppressed(&suppressed))
        return;
    log_begin(&line);
    line.level = log_level_of(r, code, suppressed);
    log_add(&line, "status", "%d", http_reply_code(r->reply));
    if (r->endpoint != NULL)
        log_add(&line, "endpoint", "%s", r->endpoint->name);
    if (status == ST_OK)
        request_log_outcome(&line, r);
    else
        log_cause(&line, r, status);
    log_text(&line, "event", request_key(r, 0, &r->event));
    log_text(&line, "type", r->event.type);
    log_text(&line, "account", r->event.account);
    log_signature(&line, r);
    if (r->tries > 1)
        log_add(&line, "tries", "%d", r->tries);
    log_add(&line, "bytes", "%zu", r->body.len);
    log_add(&line, "ms", "%" PRId64, clock_ms() - r->began);
    if (suppressed > 0)
        log_add(&line, "unsaid", "%u", suppressed);
    log_end(&line);
}

static bool is_verified_but_unreadable(const struct request *r, enum status status)
{
    return r->signature.secret > 0 &&
           (status == ST_JSON || status == ST_JSON_DEPTH || status == ST_JSON_OBJECT ||
            status == ST_FORM || status == ST_EVENT_ID);
}

/* Writes what explains a failure: the error, or the path that no endpoint has. */
static void describe_cause(const struct request *r, enum status status, char to[COUNTS_ERROR_MAX])
{
    const char *script = http_param(r->http, "SCRIPT_NAME");
    const char *info = http_param(r->http, "PATH_INFO");
    const char *error = r->db_error[0] != '\0'     ? r->db_error
                        : r->conf_error[0] != '\0' ? r->conf_error
                        : r->api_error[0] != '\0'  ? r->api_error
                                                   : r->signature.detail;
    char path[LOG_VALUE_MAX];

    if (error[0] != '\0' || status != ST_PATH) {
        text_clean(to, COUNTS_ERROR_MAX, error, COUNTS_ERROR_MAX, 0);
        return;
    }
    if (r->hides_path)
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
static const struct conf_endpoint *intended_endpoint(const struct request *r)
{
    return r->endpoint != NULL ? r->endpoint : r->meant_for;
}

static void describe_response(const struct request *r, enum status status,
                              struct response_count *one)
{
    const struct conf_endpoint *endpoint = intended_endpoint(r);
    const char *reason = status_word(status);

    memset(one, 0, sizeof(*one)); /* the padding too: the struct may go into a file */
    one->http = status == r->reply->status ? counted_code(r->reply) : status_http(status);
    one->test = r->test;
    one->count = 1;
    one->first = one->last = clock_wall();
    if (status == ST_OK)
        reason = outcome_word(r->challenge != NULL ? OUTCOME_IGNORED : r->result.outcome);
    else if (is_verified_but_unreadable(r, status))
        snprintf(one->error, sizeof(one->error), REJECTION_UNREADABLE);
    else
        describe_cause(r, status, one->error);
    snprintf(one->reason, sizeof(one->reason), "%s", reason);
    if (endpoint != NULL)
        snprintf(one->endpoint, sizeof(one->endpoint), "%s", counted_name(endpoint, status));
}

/* Writes the id by which the provider's retry is recognized. Of a random id, that is the part
 * before the random digits. */
static void write_failed_id(const char *key, const struct event *event, struct failed_event *failed)
{
    const char *random = event->random_id[0] != '\0' ? strstr(key, event->random_id) : NULL;

    if (random != NULL)
        snprintf(failed->id, sizeof(failed->id), "%.*s*",
                 (int)(random - key) + EVENT_DELIVERY_DIGEST, key);
    else
        snprintf(failed->id, sizeof(failed->id), "%s", key);
}

static void count_failed_event(const struct request *r, int i, const struct event *event,
                               struct failed_event *failed, struct record_list *failed_events)
{
    if (event->id == NULL || event->type == NULL)
        return;
    if (r->result.awaits_retry) {
        /* Its receipt counts the failure. The row only says which event the response was for. */
        snprintf(failed->id, sizeof(failed->id), "%s", request_key(r, i, event));
        failed->response.count = 0;
    } else if (conf_recurs(intended_endpoint(r), event->type)) {
        write_failed_id(event->id, event, failed);
    } else {
        write_failed_id(request_key(r, i, event), event, failed);
    }
    text_clean(failed->type, sizeof(failed->type), event->type, sizeof(failed->type), 0);
    failed_events_add(failed_events, failed);
}

static void count_failed_events(const struct request *r, const struct response_count *response,
                                struct record_list *failed_events)
{
    const struct conf_endpoint *endpoint = intended_endpoint(r);
    int64_t now_ms = clock_wall_us() / 1000;
    struct failed_event failed = {.response = *response, .last_ms = (uint16_t)(now_ms % 1000)};
    int i = 0;

    if (endpoint->rule == RULE_FRONT && !r->test)
        return; /* the shop has had the events, so nothing is left to recover */
    failed.response.last = now_ms / 1000;
    snprintf(failed.response.endpoint, sizeof(failed.response.endpoint), "%s", endpoint->name);
    snprintf(failed.provider, sizeof(failed.provider), "%s", endpoint->policy.scheme->provider);
    if (r->elements.get == NULL) {
        count_failed_event(r, 0, &r->event, &failed, failed_events);
        return;
    }
    for (; i < r->elements.count && i < FAILED_EVENTS_MAX; i++) {
        SCOPED(event) event = {0};

        if (r->elements.get(r->elements.self, i, &event) == ST_OK)
            count_failed_event(r, i, &event, &failed, failed_events);
    }
    failed.response.count = r->elements.count - i;
    if (failed.response.count > 0)
        failed_events_overflow(failed_events, &failed);
}

/* Failed and spooled requests do not count as slow, because other health findings report them. */
static void count_duration(const struct request *r, struct record_list *durations)
{
    int64_t ms = clock_ms() - r->began;
    bool can_be_slow =
        !r->test && r->reply->status == ST_OK && r->result.outcome != OUTCOME_SPOOLED;
    struct duration_bucket one;

    memset(&one, 0, sizeof(one)); /* the padding too: the struct may go into a file */
    memcpy(one.endpoint, r->endpoint->section, strnlen(r->endpoint->section, CONF_NAME_MAX));
    one.test = r->test;
    one.bound_ms = duration_bounds[duration_index(ms)];
    one.responses = 1;
    one.slow = can_be_slow && ms >= duration_slow_ms(r->endpoint);
    one.total_ms = one.max_ms = ms;
    one.first = one.last = clock_wall();
    durations_add(durations, &one);
}

static enum rejection_kind classify_rejection(const struct request *r)
{
    if (r->test)
        return REJECTION_TEST;
    if (r->signature.secret > 0 || r->signature.other_key != KEY_OF_SCHEME ||
        r->signature.other_url || r->meant_for != NULL)
        return REJECTION_AUTHENTIC;
    if (r->reply->status == ST_SIG_FORGED || r->reply->status == ST_SIG_CLAIM ||
        r->reply->status == ST_KEYS_LIMIT || r->reply->status == ST_SIG_IN_FORM ||
        (r->reply->status != ST_SIG_MALFORMED && r->endpoint != NULL &&
         scheme_header_arrived(r->endpoint->policy.scheme, r->http)))
        return REJECTION_SIGNED;
    return REJECTION_UNSIGNED;
}

/* Returns whether a request to an endpoint was rejected, and cannot be its provider's. */
static bool is_junk(const struct request *r)
{
    const enum status status = r->reply->status;
    const enum rejection_kind kind = classify_rejection(r);
    const bool is_whole = status != ST_BODY_SHORT && status != ST_TOO_LARGE;

    if (status_http(status) / 100 != 4 || r->endpoint == NULL || r->endpoint->wrong != NULL)
        return false;
    if (r->verified != NULL || kind == REJECTION_AUTHENTIC || kind == REJECTION_TEST)
        return false;
    if (status == ST_SIG_IN_FORM) /* it has the provider's own signature field */
        return false;
    return junk_is_certain(r->endpoint->policy.scheme, r->http, is_whole ? &r->body : NULL);
}

static void write_hint(const struct request *r, enum status status, struct rejection *rejected)
{
    const struct credential_hint hint = credential_hint(
        r->endpoint != NULL ? credential_variant(&r->endpoint->policy) : NULL, status);

    if (r->signature.other_key != KEY_OF_SCHEME)
        snprintf(rejected->hint, sizeof(rejected->hint),
                 "the signature matches with key=%s: set it for this endpoint",
                 r->signature.other_key == KEY_TEXT ? "text" : "base64");
    else if (r->signature.detail[0] != '\0')
        text_clean(rejected->hint, sizeof(rejected->hint), r->signature.detail,
                   sizeof(rejected->hint), 0);
    else
        snprintf(rejected->hint, sizeof(rejected->hint), "%s%s%s", hint.problem,
                 hint.advice != NULL ? "; " : "", hint.advice != NULL ? hint.advice : "");
}

/* Prefers the declared length, because the body may be unread. */
static int64_t body_size(const struct request *r)
{
    uint64_t length;

    if (http_length(r->http, &length) == ST_OK && length <= INT64_MAX)
        return (int64_t)length;
    return r->body.len > 0 ? (int64_t)r->body.len : -1;
}

/* Describes the request without its secrets. Those of all endpoints are removed, because a provider
 * may have been given another endpoint's URL. */
static enum status summarize(const struct request *r, const struct conf *conf,
                             const struct conf_endpoint *endpoint, struct request_summary *summary)
{
    const struct scheme_policy *policies[CONF_ENDPOINTS_MAX + 2] = {NULL};
    const struct summary_rules rules = {.scheme = endpoint != NULL ? endpoint->policy.scheme : NULL,
                                        .hides_path = r->hides_path,
                                        .policies = policies};
    int count = 0;

    if (r->tenant != NULL)
        policies[count++] = &r->tenant->endpoint.policy;
    for (int i = 0; i < conf->count; i++) {
        if (conf->endpoints[i].wrong == NULL)
            policies[count++] = &conf->endpoints[i].policy;
    }
    return request_summarize(&rules, r->http, summary);
}

static void sample_rejection(const struct request *r, enum status status, const struct conf *conf,
                             struct record_list *rejections)
{
    const struct conf_endpoint *endpoint = intended_endpoint(r);
    const char *address = http_param(r->http, "REMOTE_ADDR");
    struct rejection rejected;

    memset(&rejected, 0, sizeof(rejected));
    if (summarize(r, conf, endpoint, &rejected.request) != ST_OK)
        return;
    rejected.request.client_hash += (uint32_t)status; /* different reasons are not redundant */
    snprintf(rejected.endpoint, sizeof(rejected.endpoint), "%s",
             endpoint != NULL ? endpoint->name : "");
    snprintf(rejected.reason, sizeof(rejected.reason), "%s", status_word(status));
    text_clean(rejected.address, sizeof(rejected.address), address != NULL ? address : "",
               sizeof(rejected.address), 0);
    write_hint(r, status, &rejected);
    rejected.kind = classify_rejection(r);
    rejected.http = http_reply_code(r->reply);
    rejected.timed = r->signature.claimed_time != 0;
    rejected.skew = clock_wall() - r->signature.claimed_time;
    rejected.at_us = clock_wall_us();
    rejected.bytes = body_size(r);
    rejections_add(rejections, &rejected);
}

/* The provider got a success, and will not send these elements again. Each counts as a rejection.
 */
static void count_rejected_elements(const struct request *r, const struct conf *conf,
                                    struct response_counts *counts)
{
    struct response_count elements;

    describe_response(r, ST_SIG_ELEMENT, &elements);
    text_clean(elements.error, sizeof(elements.error), r->signature.detail, sizeof(elements.error),
               0);
    elements.count = r->signature.rejected;
    response_counts_add(counts, &elements);
    sample_rejection(r, ST_SIG_ELEMENT, conf, &counts->rejections);
}

/* Nothing can verify the mark of a refused request, but a stranger gains nothing by forging it. */
static bool claims_to_be_test(const struct request *r)
{
    return http_header(r->http, TEST_MARK_HEADER) != NULL;
}

/* Remembers an unverified request if its event would otherwise be lost without a trace: no retry
 * of an oversized request can succeed, and some providers never retry. */
static void count_unknown_event(const struct request *r, struct response_count response,
                                struct record_list *failed_events)
{
    const struct conf_endpoint *e = r->endpoint;

    if (claims_to_be_test(r))
        return;
    if (r->reply->status == ST_TOO_LARGE && scheme_header_arrived(e->policy.scheme, r->http)) {
        if (body_size(r) > (int64_t)e->max_body)
            snprintf(response.error, sizeof(response.error),
                     "%" PRId64 " bytes, and max_body is %zu", body_size(r), (size_t)e->max_body);
        failed_events_add_unknown(failed_events, e, FAILED_OVERSIZED_ID, &response);
    } else if (response.http >= 500 && conf_may_never_retry(e)) {
        failed_events_add_unknown(failed_events, e, FAILED_UNVERIFIED_ID, &response);
    }
}

void report_refusal(const struct request *r)
{
    const struct conf_lookup variables = {r->http->param, r->http->io, CONF_NO_SECRETS};
    const struct conf_endpoint *e = r->endpoint;
    const bool is_get = http_method_is(r->http, "GET");
    const struct refused_request refused = {
        .script_name = http_param_or_empty(r->http, "SCRIPT_NAME"),
        .path_info = http_param_or_empty(r->http, "PATH_INFO"),
        .error = e != NULL && e->wrong != NULL ? e->wrong : r->conf_error,
        .is_get = is_get,
        /* A section of unknown kind has no name. */
        .is_counted = !is_get && e != NULL && conf_plain_name(e->section, CONF_NAME_MAX)};
    char path[CONF_PATH_MAX];

    if (claims_to_be_test(r))
        return;
    conf_find(&variables, path);
    refusals_note(path, &refused);
}

void report_count_response(const struct request *r, const struct conf *conf,
                           struct response_counts *counts)
{
    /* Earlier releases counted every request that got ST_METHOD, so health ignores that reason. */
    const enum status status = r->reply->status == ST_METHOD ? ST_SIG_NOT_POST : r->reply->status;
    struct response_count one;

    describe_response(r, status, &one);
    if (is_junk(r))
        snprintf(one.reason, sizeof(one.reason), REJECTION_JUNK);
    if (status == ST_OK && r->challenge != NULL && r->verified == NULL)
        one.test = true; /* anyone can send it, so it must not end a finding as a delivery does */
    response_counts_add(counts, &one);
    if ((one.http >= 500 || r->meant_for != NULL) && r->verified != NULL && r->challenge == NULL) {
        count_failed_events(r, &one, &counts->failed_events);
        counts->urgent |= r->test;
    }
    if (r->verified == NULL && r->endpoint != NULL && r->endpoint->wrong == NULL)
        count_unknown_event(r, one, &counts->failed_events);
    if (status_http(status) / 100 == 4)
        sample_rejection(r, status, conf, &counts->rejections);
    else if (r->verified != NULL)
        count_duration(r, &counts->durations);
    if (r->reply->status == ST_OK && r->signature.rejected > 0)
        count_rejected_elements(r, conf, counts);
}

static const char *error_of(const struct request *r)
{
    if (r->reply->status != ST_OK)
        return r->db_error[0] != '\0' ? r->db_error : r->api_error;
    if (r->result.outcome == OUTCOME_SPOOLED)
        return r->db_error;
    if (r->result.outcome == OUTCOME_PARKED && r->result.failure[0] == '\0')
        return r->result.parked.why;
    return r->result.failure;
}

static void add_header(struct buf *out, const char *name, const char *value)
{
    if (value == NULL || value[0] == '\0')
        return;
    buf_format(out, "%s: ", name);
    for (int i = 0; i < HEADER_VALUE_MAX && value[i] != '\0'; i++)
        buf_add(out, value[i] >= ' ' && value[i] <= '~' ? &value[i] : "?", 1);
    buf_text(out, "\r\n");
}

static void add_key(const struct request *r, struct buf *out)
{
    SCOPED(event) first = {0};

    if (r->elements.get == NULL)
        add_header(out, "Hookonce-Event-Id", request_key(r, 0, &r->event));
    else if (r->elements.count > 0 && r->elements.get(r->elements.self, 0, &first) == ST_OK)
        add_header(out, "Hookonce-Event-Id", request_key(r, 0, &first));
}

void report_to_test_sender(const struct request *r)
{
    struct buf *out = &r->reply->body;

    if (!r->test || r->verified == NULL || r->endpoint == NULL || r->challenge != NULL)
        return;
    add_key(r, out);
    if (r->tenant == NULL) /* a tenant's secret is known outside the site */
        add_header(out, "Hookonce-Error", error_of(r));
    if (!buf_failed(out))
        r->reply->header = out->data;
}
