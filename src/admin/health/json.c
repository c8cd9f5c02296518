/* The JSON of status, causes and /status.json. */
#include "admin/health.h"

#include "admin/response_times.h"
#include "admin/schema.h"
#include "common/jsonbuild.h"

static void add_finding(struct jsonbuild list, const struct finding *f, int64_t now)
{
    struct jsonbuild item = jsonbuild_object(list, NULL);
    int64_t since = f->since != 0 ? f->since : now;
    char time[TEXT_TIME_MAX], command[FINDING_LINE_MAX];

    jsonbuild_text(item, "code", finding_kinds[f->code].code);
    jsonbuild_text(item, "severity", severity_name(f->severity));
    jsonbuild_text(item, "subject", f->subject);
    jsonbuild_number(item, "since_seconds", now > since ? now - since : 0);
    jsonbuild_text(item, "since", finding_time(since, time));
    jsonbuild_text(item, "endpoint", f->subject);
    jsonbuild_text(item, "forward_endpoint", f->endpoint[0] != '\0' ? f->endpoint : NULL);
    jsonbuild_text(item, "event_type", f->event_type);
    jsonbuild_text(item, "error", f->detail);
    jsonbuild_number(item, "count", f->count);
    jsonbuild_text(item, "state", finding_kinds[f->code].state);
    jsonbuild_text(item, "advice", f->steps);
    jsonbuild_text(item, "command", finding_command(f, f->remedy, command));
    jsonbuild_text(item, "alternative", finding_command(f, f->alternative, command));
    jsonbuild_text(item, "cause", f->cause);
    jsonbuild_text(item, "latest", finding_time(f->latest, time));
}

static void add_findings(struct jsonbuild list, const struct health *h, const char *subject)
{
    for (int i = 0; i < h->findings.count; i++) {
        if (finding_concerns(&h->findings.of[i], subject))
            add_finding(list, &h->findings.of[i], h->now);
    }
}

static void add_figures(struct jsonbuild root, const struct health *h)
{
    const struct queue_stats *q = &h->queues;

    jsonbuild_number(root, "unprocessed", q->unprocessed);
    jsonbuild_number(root, "failing", q->retrying);
    jsonbuild_number(root, "resting", q->dead);
    jsonbuild_number(root, "paused", q->held);
    jsonbuild_number(root, "oldest_seconds", q->oldest_seconds);
    jsonbuild_number(root, "due_seconds", q->due_seconds);
    jsonbuild_number(root, "reviews", q->reviews);
    jsonbuild_number(root, "hour_events", q->hour_events);
    jsonbuild_number(root, "hour_duplicates", q->hour_duplicates);
    jsonbuild_number(root, "outbox_waiting", q->outbox_unsent);
    jsonbuild_number(root, "outbox_ignored", q->outbox_ignored);
    jsonbuild_number(root, "unsent_seconds", q->unsent_seconds);
    jsonbuild_number(root, "workers", q->workers);
    jsonbuild_number(root, "poll_seconds", q->poll_seconds);
    jsonbuild_number(root, "other_versions", q->other_versions);
    jsonbuild_number(root, "dispatchers", q->dispatchers);
    jsonbuild_number(root, "responders", h->responders);
}

static void add_versions(struct jsonbuild root, const struct health *h)
{
    jsonbuild_number(root, "tables", h->schema_version);
    jsonbuild_number(root, "tables_needed", h->schema_needed);
}

static void add_sinks(struct jsonbuild list, const struct health *h)
{
    for (const struct sink_backlog *s = h->sinks; s < h->sinks + h->sink_count; s++) {
        struct jsonbuild item = jsonbuild_object(list, NULL);

        jsonbuild_text(item, "name", s->name);
        jsonbuild_number(item, "waiting", s->unsent);
        jsonbuild_number(item, "failing", s->retrying);
        jsonbuild_number(item, "resting", s->dead);
        jsonbuild_number(item, "oldest_seconds", s->oldest_seconds);
    }
}

static void add_endpoints(struct jsonbuild list, const struct db_rows *rows)
{
    for (int row = 0; rows != NULL && row < db_rows_count(rows); row++)
        jsonbuild_compact(list, NULL, db_value(rows, row, HEALTH_JSON));
}

/* Adds null unless the number is known. */
static void add_optional(struct jsonbuild item, const char *name, bool known, int64_t number)
{
    if (known)
        jsonbuild_number(item, name, number);
    else
        jsonbuild_text(item, name, NULL);
}

static void add_buckets(struct jsonbuild list, const int64_t buckets[DURATION_BUCKETS])
{
    for (int i = 0; i < DURATION_BUCKETS; i++) {
        struct jsonbuild item = jsonbuild_object(list, NULL);

        add_optional(item, "up_to_ms", duration_bounds[i] != DURATION_UNBOUNDED,
                     duration_bounds[i]);
        jsonbuild_number(item, "responses", buckets[i]);
    }
}

static void add_response_times(struct jsonbuild list, const struct health *h)
{
    struct response_times t;

    for (int n = 0; response_times_at(h, n, &t); n++) {
        struct jsonbuild item = jsonbuild_object(list, NULL);

        jsonbuild_text(item, "endpoint", t.endpoint);
        jsonbuild_number(item, "responses", t.responses);
        jsonbuild_number(item, "slow", t.slow);
        jsonbuild_number(item, "p50_ms", t.p50_ms);
        jsonbuild_number(item, "p95_ms", t.p95_ms);
        jsonbuild_number(item, "p99_ms", t.p99_ms);
        jsonbuild_number(item, "max_ms", t.max_ms);
        add_optional(item, "provider_timeout_ms", t.timeout_ms > 0, t.timeout_ms);
        add_buckets(jsonbuild_array(item, "buckets"), t.buckets);
    }
}

static void add_spools(struct jsonbuild list, const struct spool_health *spools)
{
    char text[SPOOL_SUMMARY_MAX];
    struct spool_state s;

    for (int n = 0; spool_health_at(spools, n, &s); n++) {
        struct jsonbuild item = jsonbuild_object(list, NULL);

        jsonbuild_number(item, "files", s.usage.files);
        jsonbuild_number(item, "bytes", s.usage.bytes);
        jsonbuild_number(item, "oldest_seconds", s.usage.oldest_seconds);
        jsonbuild_number(item, "failing", s.usage.failing);
        jsonbuild_number(item, "bad", s.usage.bad);
        text_clean(text, sizeof(text), s.name, sizeof(text), 0);
        jsonbuild_text(item, "name", text);
        jsonbuild_text(item, "problem",
                       spool_state_level(&s) == ST_OK ? NULL : spool_state_summary(&s, text));
    }
}

void health_json(const struct health *health, struct buf *out)
{
    const struct jsonbuild root = jsonbuild_object(jsonbuild_append(out), NULL);

    if (health->failure != ST_OK) {
        jsonbuild_text(root, "error", status_word(health->failure));
        if (health->failure == ST_DB_SCHEMA_OLD)
            add_versions(root, health);
    } else {
        add_figures(root, health);
        add_versions(root, health);
        add_sinks(jsonbuild_array(root, "sinks"), health);
        add_endpoints(jsonbuild_array(root, "endpoints"), health->endpoints);
        add_response_times(jsonbuild_array(root, "response_times"), health);
        jsonbuild_compact(root, "open_to",
                          health->unexpected_roles == NULL
                              ? "[]"
                              : db_value(health->unexpected_roles, 0, OPEN_JSON));
    }
    add_spools(jsonbuild_array(root, "spools"), &health->spools);
    jsonbuild_text(root, "status", severity_name(health->findings.verdict));
    add_findings(jsonbuild_array(root, "findings"), health, NULL);
    buf_text(out, "\n");
}

void health_findings_json(const struct health *health, const char *subject, struct buf *out)
{
    const struct jsonbuild root = jsonbuild_array(jsonbuild_append(out), NULL);

    add_findings(root, health, subject);
    buf_text(out, "\n");
}
