#include "endpoints.h"

#include "admin/event_failures.h"
#include "admin/response_times.h"
#include "conf/tenant.h"
#include "findings.h"
#include "html.h"
#include "ui.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

static void read_hours(const char *text, struct ui_bar hours[TRAFFIC_HOURS])
{
    while (text != NULL && *text != '\0') {
        char *at;
        long ago = strtol(text, &at, 10), events = strtol(at, &at, 10),
             unprocessed = strtol(at, &at, 10);

        if (ago >= 0 && ago < TRAFFIC_HOURS) {
            hours[TRAFFIC_HOURS - 1 - ago].value += events;
            hours[TRAFFIC_HOURS - 1 - ago].bad |= unprocessed > 0;
        }
        text = at + (*at == ',');
    }
}

static void read_events(const struct db_rows *rows, int row, struct traffic *t)
{
    t->known = true;
    t->provider = db_value(rows, row, TRAFFIC_PROVIDER);
    t->has_real |= db_true(rows, row, TRAFFIC_HAS_REAL);
    t->events += db_number(rows, row, TRAFFIC_DAY);
    t->duplicates += db_number(rows, row, TRAFFIC_REPEATS);
    t->pending += db_number(rows, row, TRAFFIC_WAITING);
    t->dead += db_number(rows, row, TRAFFIC_DEAD);
    read_hours(db_value(rows, row, TRAFFIC_BARS), t->hours);
}

static void read_responses(const struct db_rows *rows, int row, struct traffic *t)
{
    char age[TEXT_AGE_MAX];

    t->known = true;
    t->rejected += db_number(rows, row, HEALTH_REJECTED);
    t->failed += db_number(rows, row, HEALTH_FAILED);
    if (db_value(rows, row, HEALTH_LAST) != NULL)
        snprintf(t->last_event, sizeof(t->last_event), "%s ago",
                 text_age(db_number(rows, row, HEALTH_LAST), age));
}

void traffic_read(const struct health *health, const struct db_rows *rows, const char *endpoint,
                  struct traffic *traffic)
{
    const struct db_rows *responses = health->endpoints;
    const struct conf_endpoint *section =
        endpoint != NULL && health->conf != NULL ? conf_endpoint(health->conf, endpoint) : NULL;

    *traffic = (struct traffic){.known = section != NULL &&
                                         !conf_endpoint_removed(health->conf, endpoint)};
    if (section != NULL && section->wrong == NULL)
        traffic->provider = section->policy.scheme->provider;
    for (int row = 0; row < db_rows_count(rows); row++) {
        if (endpoint == NULL || strcmp(db_value(rows, row, TRAFFIC_ENDPOINT), endpoint) == 0)
            read_events(rows, row, traffic);
    }
    for (int row = 0; responses != NULL && row < db_rows_count(responses); row++) {
        if (endpoint == NULL || strcmp(db_value(responses, row, HEALTH_ENDPOINT), endpoint) == 0)
            read_responses(responses, row, traffic);
    }
    for (int i = 0; health->conf != NULL && i < health->sink_count; i++) {
        const struct conf_endpoint *source = health->conf->sinks[i].forwarded;

        if (source != NULL && (endpoint == NULL || tenant_same_section(source->name, endpoint)))
            traffic->retrying_forwards += health->sinks[i].retrying;
    }
}

void traffic_mark_failures(const struct db_rows *rows, const char *endpoint,
                           struct traffic *traffic)
{
    const size_t len = strlen(endpoint);

    for (int row = 0; rows != NULL && row < db_rows_count(rows); row++) {
        const char *failed = db_value(rows, row, FAILED_HOUR_ENDPOINT);
        int64_t ago = db_number(rows, row, FAILED_HOUR_AGO);
        bool is_own =
            strncmp(failed, endpoint, len) == 0 && (failed[len] == '\0' || failed[len] == '/');

        if (is_own && ago < TRAFFIC_HOURS)
            traffic->hours[TRAFFIC_HOURS - 1 - ago].warn = true;
    }
}

/* Says what takes care of pending events. */
static const char *background_note(const struct health *health, char note[HTML_PHRASE_MAX])
{
    bool forwards = conf_only_forwards(health->conf);
    int64_t running = forwards ? health->queues.dispatchers : health->queues.workers;
    char age[TEXT_AGE_MAX];

    if (running == 0 && health_has_cron(health))
        return html_phrase("cron ran @ ago", 0, text_age(health->now - health->cron.ran_at, age),
                           note);
    return html_phrase("# @{|s} running", running, forwards ? "dispatcher" : "worker", note);
}

void traffic_stats(struct buf *out, const struct health *health, const struct traffic *traffic)
{
    char note[HTML_PHRASE_MAX];

    ui_stat_count(out, "Events, 24 h", traffic->events,
                  html_phrase("# duplicate{|s} suppressed", traffic->duplicates, NULL, note));
    ui_stat_count(out, "Pending events", traffic->pending, background_note(health, note));
    ui_stat_count(out, "Dead-lettered events", traffic->dead,
                  traffic->dead > 0 ? "waiting for a retry or a skip"
                                    : "none has run out of attempts");
    ui_stat_count(out, "Rejected, 24 h", traffic->rejected,
                  html_phrase("and # server error{|s}", traffic->failed, NULL, note));
}

void traffic_chart(struct buf *out, const struct traffic *traffic, bool with_axis)
{
    static const char *const axis[] = {"48 h ago", "24 h ago", "now", NULL};
    char summary[160];
    int64_t peak = 0;
    int unprocessed = 0, failed = 0;

    for (int i = 0; i < TRAFFIC_HOURS; i++) {
        peak = traffic->hours[i].value > peak ? traffic->hours[i].value : peak;
        unprocessed += traffic->hours[i].bad;
        failed += traffic->hours[i].warn;
    }
    snprintf(
        summary, sizeof(summary),
        "Peak: %" PRId64
        " event%s per hour; %d of 48 hours have pending or dead-lettered events, and %d had failures.",
        peak, peak == 1 ? "" : "s", unprocessed, failed);
    ui_chart(out,
             &(struct ui_chart){traffic->hours, TRAFFIC_HOURS, summary, with_axis ? axis : NULL});
    html_element(out, "small", with_axis ? summary : NULL);
}

#define LATENCY_TITLE "Response times, last 24 hours"

static bool is_slow(const struct response_times *t, int64_t ms)
{
    return t->slow_ms > 0 && ms >= t->slow_ms;
}

static void add_time(struct buf *out, const char *title, int64_t ms, bool slow)
{
    char text[TEXT_AGE_MAX];

    html_cell(out, title, slow ? "n bad" : "n");
    html_text(out, response_time_text(ms, text));
}

static void add_percentiles(struct page *p, const struct response_times *t)
{
    struct buf *out = &p->html;

    buf_text(out, "<tr>");
    html_cell(out, "endpoint", "lead");
    page_link(p, "endpoint?name", t->endpoint, NULL);
    ui_count_cell(out, "responses", t->responses, false);
    ui_count_cell(out, "slow", t->slow, true);
    add_time(out, "median", t->p50_ms, is_slow(t, t->p50_ms));
    add_time(out, "95th percentile", t->p95_ms, is_slow(t, t->p95_ms));
    add_time(out, "longest", t->max_ms, is_slow(t, t->max_ms));
    if (t->timeout_ms > 0)
        add_time(out, "provider timeout", t->timeout_ms, false);
    else
        html_cell(out, "provider timeout", "n");
    buf_text(out, "</tr>\n");
}

static void begin_table(struct buf *out)
{
    ui_card(out, LATENCY_TITLE);
    html_table(out, "Percentiles",
               "endpoint|#responses|#slow|#median|#95th percentile|#longest|#provider timeout");
}

void latency_table(struct page *p, const struct health *health)
{
    struct response_times t;

    if (!response_times_at(health, 0, &t))
        return;
    begin_table(&p->html);
    for (int n = 0; response_times_at(health, n, &t); n++)
        add_percentiles(p, &t);
    html_table_end(&p->html);
    ui_card_end(&p->html);
}

static void add_bucket(struct buf *out, const struct response_times *t, int i)
{
    int from = i > 0 ? duration_bounds[i - 1] : 0;
    bool open = duration_bounds[i] == DURATION_UNBOUNDED;
    char text[TEXT_AGE_MAX];

    buf_format(out, "<dt>%s %s</dt>", open ? "over" : "up to",
               response_time_text(open ? from : duration_bounds[i], text));
    buf_format(
        out,
        "<dd><svg aria-hidden=\"true\"><rect%s width=\"%.1f%%\" height=\"100%%\"/></svg></dd><dd class=\"n\">",
        is_slow(t, from) ? " class=\"bad\"" : "",
        100.0 * (double)t->buckets[i] / (double)t->responses);
    html_number(out, t->buckets[i]);
    buf_text(out, "</dd>\n");
}

/* Leaves out the empty buckets at both ends. */
static void add_buckets(struct buf *out, const struct response_times *t)
{
    int64_t shown = 0;

    buf_text(out, "<dl class=\"histogram\">");
    for (int i = 0; i < DURATION_BUCKETS && shown < t->responses; i++) {
        shown += t->buckets[i];
        if (shown > 0)
            add_bucket(out, t, i);
    }
    buf_text(out, "</dl>");
}

void latency_histogram(struct page *p, const struct health *health, const char *endpoint)
{
    struct response_times t;

    for (int n = 0; response_times_at(health, n, &t); n++) {
        if (strcmp(t.endpoint, endpoint) != 0)
            continue;
        begin_table(&p->html);
        add_percentiles(p, &t);
        html_table_end(&p->html);
        add_buckets(&p->html, &t);
        ui_card_end(&p->html);
    }
}

/* Returns an endpoint's most severe finding, or NULL. A failure that is still below its threshold
 * goes before other notices. */
static const struct finding *worst_finding(const struct findings *list, const char *name)
{
    const struct finding *notice = NULL;

    for (int i = 0; i < list->count; i++) {
        const struct finding *f = &list->of[i];

        if (f->test || !finding_concerns(f, name))
            continue;
        if (f->severity != SEVERITY_OK || f->cause != NULL)
            return f;
        if (notice == NULL)
            notice = f;
    }
    return notice;
}

void endpoint_badge(struct page *p, const struct health *health, const char *name,
                    const struct traffic *traffic)
{
    const struct finding *f = worst_finding(&health->findings, name);

    if (pauses_find(health->pauses, name) >= 0)
        ui_badge(&p->html, TONE_WARN, "Paused");
    else if (f != NULL)
        ui_badge(&p->html, finding_tone(f), finding_status(f));
    else if (traffic->has_real)
        ui_badge(&p->html, TONE_GOOD, "Receiving");
    else
        ui_badge(&p->html, TONE_PLAIN, "Idle");
}

void sink_badge(struct buf *out, const struct sink_backlog *sink, enum sink_state state)
{
    if (state != SINK_ACTIVE)
        ui_badge(out, state == SINK_GONE ? TONE_BAD : TONE_WARN, sink_state_name(state));
    else if (sink->retrying + sink->dead > 0)
        ui_badge(out, TONE_BAD, "Failing");
    else
        ui_badge(out, sink->unsent > 0 ? TONE_INFO : TONE_GOOD, sink_state_name(state));
}

void pause_form(struct page *p, const struct health *health, const char *endpoint)
{
    int row = pauses_find(health->pauses, endpoint);

    if (row >= 0 && !db_true(health->pauses, row, PAUSED_RESUMING)) {
        page_action(p, "resume-endpoint", "Resume", "endpoint", endpoint);
        return;
    }
    if (!p->changes || health->pauses == NULL || conf_endpoint_removed(p->conf, endpoint))
        return;
    page_form(p, "");
    page_hidden(p, "endpoint", endpoint);
    page_noted_button(
        p, "pause-endpoint", "Pause",
        "Events are stored and acknowledged, but not applied or forwarded until you resume.",
        "Pause endpoint");
    buf_text(&p->html, "</form>\n");
}
