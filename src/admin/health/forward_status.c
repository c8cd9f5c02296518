/* A forward belongs to its endpoint: its status, and the findings that concern it. */
#include "admin/forward_status.h"

#include "admin/pause.h"
#include "conf/tenant.h"
#include "rules.h"

#include <stdio.h>
#include <string.h>

/* Secrets are not read, so a URL in a variable or a file is shown as it is written. */
void forward_destination(const struct conf_sink *sink, char out[SINK_DESTINATION_MAX])
{
    struct conf_sink literal = *sink;

    literal.policy.url = sink->url.text;
    out[0] = '\0';
    if (sink->type != SINK_HTTP)
        snprintf(out, SINK_DESTINATION_MAX, "%s",
                 sink->type == SINK_EXEC ? "a command" : "standard output");
    else if (sink->url.text != NULL && conf_is_reference(sink->url.text))
        text_clean(out, SINK_DESTINATION_MAX, sink->url.text, SINK_DESTINATION_MAX, 0);
    else if (sink->url.text != NULL && conf_is_url(sink->url.text))
        sink_http_destination(&literal, NULL, out);
    if (out[0] == '\0')
        snprintf(out, SINK_DESTINATION_MAX, "an invalid URL");
}

bool health_has_confirmed(const struct health *h, const struct conf_sink *sink)
{
    for (int row = 0; h->confirming != NULL && row < db_rows_count(h->confirming); row++) {
        if (strcmp(db_value(h->confirming, row, DB_ONLY_COLUMN), sink->name) == 0)
            return true;
    }
    return false;
}

/* For a sink whose library is unknown. */
static const char *confirmation_phrase(const struct health *h, const struct conf_sink *sink)
{
    if (sink->once == CONF_ONCE_OFF)
        return "no confirmation is required";
    if (health_has_confirmed(h, sink))
        return "confirmed by the application";
    if (sink->once == CONF_ONCE_AUTO)
        return "confirmations are required after the first";
    return h->confirming == NULL ? "a confirmation is required" : "not confirmed yet";
}

static void describe_confirmation(const struct health *h, const struct conf_sink *sink, char *out,
                                  size_t room)
{
    static const char *const words[] = {
        [CONF_ONCE_OFF] = "off", [CONF_ONCE_AUTO] = "auto", [CONF_ONCE_ON] = "on"};
    char library[SDK_REPORT_MAX];
    struct sdk_report report;

    if (sinks_library(h->libraries, sink, &report))
        snprintf(out, room, "confirmed with %s (once = %s)", sdk_report_describe(&report, library),
                 words[sink->once]);
    else
        snprintf(out, room, "%s (once = %s)", confirmation_phrase(h, sink), words[sink->once]);
}

/* Returns the state of a sink, which for the tenant of health_select may be a hold of its own. */
static enum sink_state forward_state(const struct health *h, const char *sink)
{
    enum sink_state state = sink_holds_find(&h->holds, sink).state;
    char name[CONF_ENDPOINT_MAX + 1];

    if (state != SINK_ACTIVE || h->tenant == NULL)
        return state;
    snprintf(name, sizeof(name), "%s/%s", sink, tenant_of(h->tenant));
    return sink_holds_find(&h->holds, name).state;
}

bool sink_is_stopped(const struct health *h, const char *name)
{
    enum sink_state state = forward_state(h, name);

    return state == SINK_PAUSED || state == SINK_GONE;
}

void health_select(struct health *h, const char *endpoint)
{
    h->tenant = endpoint != NULL && tenant_of(endpoint) != NULL ? endpoint : NULL;
}

bool forward_status_at(const struct health *h, const struct conf_endpoint *endpoint, int n,
                       struct forward_status *out)
{
    const struct conf_sink *sink;

    if (endpoint == NULL || endpoint->wrong != NULL || n >= endpoint->forwards.count)
        return false;
    sink = endpoint->forwards.sinks[n];
    *out =
        (struct forward_status){.sink = sink,
                                .name = strcmp(sink->name, endpoint->name) != 0 ? sink->name : NULL,
                                .backlog = h->sinks[sink - h->conf->sinks],
                                .state = forward_state(h, sink->name)};
    if (out->state != SINK_GONE &&
        pauses_cover(h->pauses, h->tenant != NULL ? h->tenant : endpoint->name))
        out->state = SINK_PAUSED;
    forward_destination(sink, out->destination);
    describe_confirmation(h, sink, out->confirmation, sizeof(out->confirmation));
    return true;
}

struct sink_backlog health_other_messages(const struct health *h)
{
    struct sink_backlog rest = {.unsent = h->queues.outbox_unsent, .dead = h->queues.outbox_dead};

    for (int i = 0; i < h->sink_count; i++) {
        if (h->conf->sinks[i].forwarded != NULL) {
            rest.unsent -= h->sinks[i].unsent;
            rest.dead -= h->sinks[i].dead;
        }
    }
    return rest;
}

const struct conf_endpoint *rule_set_forward(const struct health *h, struct finding *f,
                                             const char *sink)
{
    const struct conf_sink *s = conf_sink(h->conf, sink);

    if (s == NULL || s->forwarded == NULL)
        return NULL;
    f->sink = s->name;
    if (h->tenant != NULL && tenant_of(sink) == NULL &&
        tenant_selects(s->forwarded->name, h->tenant))
        snprintf(f->endpoint, sizeof(f->endpoint), "%s", h->tenant);
    else
        snprintf(f->endpoint, sizeof(f->endpoint), "%s%s", s->forwarded->name,
                 sink + strlen(s->name));
    return s->forwarded;
}

/* Returns whether the subject is a sink. For the other codes that may have one, such as
 * config_section, an endpoint of the same name takes precedence. */
static bool is_about_sink(const struct health *h, const struct finding *f)
{
    switch (f->code) {
    case FINDING_FORWARD_MISSING:
    case FINDING_FILTER_UNMATCHED:
    case FINDING_LIBRARY_OUTDATED:
    case FINDING_REPEATABLE_READ:
    case FINDING_NO_ROLLBACK:
        return true;
    case FINDING_CONFIG_SECTION:
    case FINDING_SECRET_FILE:
    case FINDING_SECRET_EMPTY:
    case FINDING_SECRET_PLACEHOLDER:
    case FINDING_REVIEWS_OPEN:
        return conf_endpoint(h->conf, f->subject) == NULL;
    default:
        return false;
    }
}

static const char confirming_sql[] =
    "SELECT DISTINCT split_part(name, '/', 1) FROM hookonce_sinks WHERE confirmed";

enum status load_confirming(struct health *h, struct db *db)
{
    return h->sink_count == 0 ? ST_OK : health_query(h, db, confirming_sql, NULL, &h->confirming);
}

enum status evaluate_forward_status(struct health *h, struct db *db UNUSED)
{
    for (int i = 0; h->sink_count > 0 && i < h->findings.count; i++) {
        struct finding *f = &h->findings.of[i];

        if (is_about_sink(h, f))
            rule_set_forward(h, f, f->subject);
    }
    return ST_OK;
}
