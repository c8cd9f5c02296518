#include "report.h"

#include "common/clock.h"
#include "common/log.h"
#include "common/text.h"
#include "provider/id_rules.h"
#include "stats/failed_events.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

enum { REFUSALS_A_SECOND = 20 };

/* Returns true when the log has enough refusals in this second. Otherwise *suppressed is the number
 * of refusals left out since the last line. */
static bool too_many(unsigned *suppressed)
{
    static int64_t second;
    static unsigned said, held;
    int64_t now = clock_ms() / 1000;

    *suppressed = 0;
    if (now != second) {
        second = now;
        said = 0;
    }
    if (++said > REFUSALS_A_SECOND) {
        held++;
        return true;
    }
    *suppressed = held;
    held = 0;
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
    if (facts->secret == 0 || d->endpoint == NULL)
        return;
    log_add(line, "secret", "%d", facts->secret);
    if (facts->timed &&
        (facts->age > d->endpoint->policy.tolerance || facts->age < -d->endpoint->policy.tolerance))
        log_add(line, "skew", "%" PRId64 "s", facts->age);
}

/* Writes what explains a failure: the error, or the path that no endpoint has. */
static void tell_cause(const struct delivery *d, enum status status, char to[COUNTS_ERROR_MAX])
{
    const char *script = http_param(d->request, "SCRIPT_NAME");
    const char *info = http_param(d->request, "PATH_INFO");
    const char *error = d->db_error[0] != '\0'     ? d->db_error
                        : d->conf_error[0] != '\0' ? d->conf_error
                                                   : d->api_error;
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

/* A failure is resolved by a receipt with its key, so the retry's key must be predictable. */
static bool key_is_known(const struct delivery *d, const char *type)
{
    return !id_per_delivery(d->endpoint->policy.scheme, type) &&
           (d->key_rows != NULL || !conf_recurs(d->endpoint, type));
}

static void remember_event(const struct delivery *d, int i, const struct event *event,
                           struct failed_event *failed, struct failed_events *all)
{
    if (event->id == NULL || event->type == NULL || !key_is_known(d, event->type))
        return;
    snprintf(failed->id, sizeof(failed->id), "%s", delivery_key(d, i, event));
    text_clean(failed->type, sizeof(failed->type), event->type, sizeof(failed->type), 0);
    failed_events_add(all, failed);
}

static void remember_failed(const struct delivery *d, const struct response_count *response,
                            struct failed_events *all)
{
    struct failed_event failed = {.response = *response};
    int i = 0;

    snprintf(failed.response.endpoint, sizeof(failed.response.endpoint), "%s", d->endpoint->name);
    snprintf(failed.provider, sizeof(failed.provider), "%s", d->endpoint->policy.scheme->provider);
    if (d->elements.get == NULL) {
        remember_event(d, 0, &d->event, &failed, all);
        return;
    }
    for (; i < d->elements.count && i < FAILED_EVENTS_MAX; i++) {
        struct event event;

        if (d->elements.get(d->elements.self, i, &event) == ST_OK)
            remember_event(d, i, &event, &failed, all);
        event_release(&event);
    }
    failed.response.count = d->elements.count - i;
    if (failed.response.count > 0)
        failed_events_overflow(all, &failed);
}

/* A failure counts as its 5xx, even if it was sent as 429 to make the provider retry. */
static int counted_code(const struct http_reply *reply)
{
    return reply->failure_code != 0 ? status_http(reply->status) : http_reply_code(reply);
}

/* Tenants are counted as their section, so that the cost does not grow with their number. A wrong
 * secret would be lost among the others' successes, so signed rejections count for the tenant. */
static const char *counted_as(const struct conf_endpoint *endpoint, enum status status)
{
    bool own =
        status_http(status) / 100 == 4 && status != ST_SIG_MISSING && status != ST_LENGTH_MISSING;

    return own ? endpoint->name : endpoint->section;
}

void delivery_count(const struct delivery *d, enum status status, struct response_counts *counts)
{
    const char *reason = status_word(status);
    const struct conf_endpoint *endpoint = d->endpoint != NULL ? d->endpoint : d->meant_for;
    struct response_count one;

    memset(&one, 0, sizeof(one)); /* the padding too: the struct may go into a file */
    one.http = counted_code(d->reply);
    one.test = d->test;
    one.count = 1;
    one.first = one.last = clock_wall();
    if (status == ST_OK)
        reason = outcome_word(d->challenge != NULL ? OUTCOME_IGNORED : d->result.outcome);
    else
        tell_cause(d, status, one.error);
    snprintf(one.reason, sizeof(one.reason), "%s", reason);
    if (endpoint != NULL)
        snprintf(one.endpoint, sizeof(one.endpoint), "%s", counted_as(endpoint, status));
    response_counts_add(counts, &one);
    if (one.http >= 500 && d->verified != NULL && d->endpoint != NULL && !d->test &&
        d->challenge == NULL)
        remember_failed(d, &one, &counts->events);
}

/* Returns the log level: how much a delivery needs somebody's attention. */
static int level_of(const struct delivery *d, int code, unsigned suppressed)
{
    const struct receive_result *result = &d->result;

    if (code >= 500)
        return LOG_ERR;
    if (code >= 400 || result->outcome == OUTCOME_PARKED || result->failure[0] != '\0')
        return LOG_WARNING;
    /* only this line tells: a later secret matched, a duplicate has another body, storing was
     * repeated, or refusals were left out */
    return d->signature.secret > 1 || result->other_body || d->tries > 1 || suppressed > 0
               ? LOG_NOTICE
               : LOG_INFO;
}

void delivery_log(const struct delivery *d, enum status status)
{
    int code = counted_code(d->reply);
    struct log_line line;
    unsigned suppressed = 0;

    if (code >= 400 && code < 500 && too_many(&suppressed))
        return;
    log_begin(&line);
    line.level = level_of(d, code, suppressed);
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
