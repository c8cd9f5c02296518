#include "findings.h"

#include "admin/backfill.h"
#include "admin/findings.h"
#include "conf/tenant.h"
#include "html.h"
#include "inbox/receipt_codes.h"
#include "page.h"
#include "snooze.h"
#include "stats/response_counts.h"
#include "ui.h"

#include <stdio.h>
#include <string.h>

static const struct finding_words {
    const char *headline; /* for html_phrase */
    const char *status;   /* NULL: the finding's label */
} words[FINDING_CODES] = {
    [FINDING_CONFIG_UNUSABLE] = {"The configuration cannot be loaded", NULL},
    [FINDING_CONFIG_SECTION] = {"A section has an error: @", "Misconfigured"},
    [FINDING_CONFIG_OUTDATED] = {"A process runs on an outdated configuration", NULL},
    [FINDING_SECRET_FILE] = {"A secret of @ cannot be read", "Misconfigured"},
    [FINDING_SECRET_EMPTY] = {"A secret of @ is empty", "Misconfigured"},
    [FINDING_SECRET_PLACEHOLDER] = {"A secret of @ is a placeholder", "Misconfigured"},
    [FINDING_DATABASE_UNAVAILABLE] = {"The database is unavailable", NULL},
    [FINDING_CHECK_SLOW] = {"The health check took too long", NULL},
    [FINDING_SCHEMA_UNUSABLE] = {"Tables are missing or not fully usable", NULL},
    [FINDING_SCHEMA_OUTDATED] = {"The database needs a migration", NULL},
    [FINDING_ARCHIVE_OUTDATED] = {"The archive's libraries may lack security fixes", NULL},
    [FINDING_STANDBY_UNSAFE] = {"A failover could lose events", NULL},
    [FINDING_SERVER_SETTING] = {"A setting of the database server needs attention", NULL},
    [FINDING_TABLES_EXPOSED] = {"Other roles can reach the tables", NULL},
    [FINDING_ONCE_SHADOWED] = {"A second function is named hookonce_once", NULL},
    [FINDING_PURGE_OVERDUE] = {"Old payloads are not purged", NULL},
    [FINDING_BACKUP_FAILING] = {"The daily backup is failing", NULL},
    [FINDING_CHECK_INCOMPLETE] = {"The @ cannot be fully checked", NULL},
    [FINDING_RESPONDER_DOWN] = {"Webhooks are not being received", NULL},
    [FINDING_WORKER_DOWN] = {"The worker has stopped", NULL},
    [FINDING_DISPATCHER_DOWN] = {"The dispatcher has stopped", NULL},
    [FINDING_CRON_MISSING] = {"The cron job is not running", NULL},
    [FINDING_CRON_ERROR] = {"The cron job has found a problem", NULL},
    [FINDING_ATTEMPTS_KILLED] = {"Attempts keep being killed", NULL},
    [FINDING_HANDLER_MISSING] = {"A handler function is missing", NULL},
    [FINDING_HANDLER_RENAMED] = {"A handler function was renamed", NULL},
    [FINDING_DELIVERIES_FAILED] = {"# {delivery|deliveries} to @ failed", "Failing"},
    [FINDING_DELIVERIES_REJECTED] = {"# request{|s} to @ {was|were} rejected", "Rejecting"},
    [FINDING_DELIVERIES_MISROUTED] = {"# request{|s} for @ went to the wrong URL", NULL},
    [FINDING_RULE_FAILING] = {"The web server rule for @ does not work", NULL},
    [FINDING_URL_FAILING] = {"The URL of @ no longer leads to hookonce", "Unreachable"},
    [FINDING_RESPONSES_SLOW] = {"# response{|s} on @ {was|were} slow", NULL},
    [FINDING_ENDPOINT_SILENT] = {"Events have stopped arriving on @", NULL},
    [FINDING_ENDPOINT_GAP] = {"Events on @ may have been missed", NULL},
    [FINDING_ENDPOINT_PAUSED] = {"Endpoint @ is paused, with # event{|s} held", "Paused"},
    [FINDING_EVENTS_FILTERED] = {"# event{|s} on @ {was|were} filtered out", "Filtering"},
    [FINDING_EVENTS_OVERDUE] = {"# event{ is|s are} waiting for a worker", NULL},
    [FINDING_EVENTS_RETRYING] = {"# event{|s} on @ {is|are} being retried", NULL},
    [FINDING_EVENTS_DEAD] = {"# event{|s} on @ {is|are} dead-lettered", "Failing"},
    [FINDING_EVENTS_THIN] = {"# event{|s} on @ {lacks its object|lack their objects}", "Failing"},
    [FINDING_SNAPSHOTS_MISSING] = {"# thin event{|s} on @ reached no handler", "Ignoring"},
    [FINDING_EVENTS_UNIDENTIFIED] = {"Events on @ have no usable id or type", "Needs review"},
    [FINDING_VARIANTS_PENDING] = {"Different bodies on @ share an event id", "Needs review"},
    [FINDING_REVIEWS_OPEN] = {"# review{|s} on @ {is|are} open", "Needs review"},
    [FINDING_MESSAGES_OVERDUE] = {"# outbox message{ is|s are} overdue", NULL},
    [FINDING_MESSAGES_RETRYING] = {"# outbox message{ is|s are} being retried", NULL},
    [FINDING_MESSAGES_DEAD] = {"# outbox message{ is|s are} dead-lettered", NULL},
    [FINDING_MESSAGES_UNROUTED] = {"# outbox message{ has|s have} no destination", NULL},
    [FINDING_FORWARD_MISSING] = {"# event{ was|s were} not forwarded to @", NULL},
    [FINDING_FILTER_UNMATCHED] = {"A filter of @ matches nothing", NULL},
    [FINDING_PATH_UNMATCHED] = {"A path in the configuration of @ finds no value", NULL},
    [FINDING_HANDLER_UNMATCHED] = {"# event{|s} on @ reached no handler", NULL},
    [FINDING_MESSAGES_ORPHANED] = {"# message{|s} to @ cannot be sent", NULL},
    [FINDING_FORWARDS_ORPHANED] = {"# forward{|s} to @ cannot be sent", NULL},
    [FINDING_SINK_PAUSED] = {"Sink @ is paused, with # message{|s} pending", NULL},
    [FINDING_SINK_GONE] = {"Sink @ is gone, with # message{|s} pending", NULL},
    [FINDING_ROTATION_UNFINISHED] = {"The old secret of @ is still valid", "Old secret"},
    [FINDING_LIBRARY_OUTDATED] = {"The application behind @ has an old library", "Old library"},
    [FINDING_REPEATABLE_READ] = {"The application behind @ may read old rows", "Isolation level"},
    [FINDING_NO_ROLLBACK] = {"The application behind @ cannot roll back", "Needs review"},
    [FINDING_SPOOL_UNUSABLE] = {"The spool cannot accept deliveries", NULL},
    [FINDING_SPOOL_FAILING] = {"Spooled deliveries cannot be stored", NULL},
    [FINDING_SPOOL_BACKLOG] = {"# {delivery is|deliveries are} waiting in the spool", NULL},
    [FINDING_ALERTS_FAILING] = {"Alerts by @ are failing", NULL},
    [FINDING_ALERTS_STALE] = {"Alerts are no longer being sent", NULL},
};

/* Replaces the above for a finding about forwards. */
static const struct finding_words forward_words[FINDING_CODES] = {
    [FINDING_MESSAGES_OVERDUE] = {"# forward{|s} of @ {is|are} overdue", "Not forwarding"},
    [FINDING_MESSAGES_RETRYING] = {"# forward{|s} of @ {is|are} being retried", "Forward failing"},
    [FINDING_MESSAGES_DEAD] = {"# forward{|s} of @ {is|are} dead-lettered", "Forward failing"},
    [FINDING_SINK_PAUSED] = {"Forward @ is paused, with # event{|s} pending", "Forward paused"},
    [FINDING_SINK_GONE] = {"Forward @ is stopped, with # event{|s} pending", "Forward stopped"},
};

static const struct finding_words *words_of(const struct finding *f)
{
    return f->sink != NULL && forward_words[f->code].headline != NULL ? &forward_words[f->code]
                                                                      : &words[f->code];
}

/* Writes a sentence such as "3 events on shop are dead-lettered". Returns out. */
static const char *finding_headline(const struct finding *f, char out[HTML_PHRASE_MAX])
{
    const char *headline = words_of(f)->headline, *name = finding_name(f);
    char both[HTML_PHRASE_MAX];

    if (f->remedy == REMEDY_OUTBOX_RETRY && f->sink != NULL &&
        !tenant_same_section(f->sink, name)) {
        snprintf(both, sizeof(both), "%s to %s", name, f->sink); /* one forward of several */
        name = both;
    }
    return html_phrase(headline != NULL ? headline : "@ needs attention", f->count, name, out);
}

const char *finding_status(const struct finding *f)
{
    return words_of(f)->status != NULL ? words_of(f)->status : finding_label(f);
}

enum tone finding_tone(const struct finding *f)
{
    static const enum tone tones[] = {
        [SEVERITY_OK] = TONE_INFO, [SEVERITY_WARNING] = TONE_WARN, [SEVERITY_CRITICAL] = TONE_BAD};

    return tones[f->severity];
}

/* The comments name the members of struct remedy_button that select the rows. */
enum button_action {
    BUTTON_RETRY,         /* failed events: cause; endpoint for forwards */
    BUTTON_RETRY_IGNORED, /* ignored events: endpoint, since, and type or cause */
    BUTTON_SKIP,          /* as BUTTON_RETRY */
    BUTTON_SKIP_IGNORED,  /* ignored events: endpoint, type, since, before */
    BUTTON_SKIP_FILTERED, /* the same, but only those that livemode or account excluded */
    BUTTON_BACKFILL,      /* sink, since */
    BUTTON_SKIP_BACKFILL, /* the same */
    BUTTON_OUTBOX_RETRY,  /* failed messages: cause; sink for forwards */
    BUTTON_OUTBOX_SKIP,   /* the same */
    BUTTON_RESUME,        /* sink */
    BUTTON_RECONCILE,     /* endpoint, since */
    BUTTON_UNPAUSE,       /* endpoint */
    BUTTON_MIGRATE,
};

/* The button that applies a finding's remedy to the rows that were shown. Texts are those of the
 * command's options; NULL: not given. */
struct remedy_button {
    enum button_action action;
    const char *endpoint, *type, *state, *cause, *since, *before, *sink;
    bool primary;
    int64_t count; /* of the rows shown, for the label */
    /* The fingerprint of those rows (admin/selection.h), from the query that counted them. If
     * it is NULL or outdated, the button leads to a confirmation page. */
    const char *fingerprint;
};

/* The labels of a backfill have no count: it takes all types, and a finding may count only one. */
static const struct {
    const char *action;
    const char *label;       /* for html_phrase */
    const char *consequence; /* of a skip, which asks for a note; else NULL */
} buttons[] = {
    [BUTTON_RETRY] = {"retry-all", "Retry # event{|s}"},
    [BUTTON_RETRY_IGNORED] = {"retry-all", "Retry # event{|s}"},
    [BUTTON_SKIP] = {"skip-all", "Skip # event{|s}", SKIP_CONSEQUENCE},
    [BUTTON_SKIP_IGNORED] = {"skip-all", "Skip # event{|s}", SKIP_CONSEQUENCE},
    [BUTTON_SKIP_FILTERED] = {"skip-all", "Skip # event{|s}", SKIP_CONSEQUENCE},
    [BUTTON_BACKFILL] = {"backfill", "Backfill"},
    [BUTTON_SKIP_BACKFILL] =
        {"skip-backfill", "Skip missed events",
         "The forward does not get the missed events of this period, whatever their type. They stay stored."},
    [BUTTON_OUTBOX_RETRY] = {"send-all", "Retry # @{|s}"},
    [BUTTON_OUTBOX_SKIP] = {"drop-all", "Skip # @{|s}", "They are not sent again."},
    [BUTTON_RESUME] = {"resume", "Resume"},
    [BUTTON_RECONCILE] = {"ask", "Fetch missed events"},
    [BUTTON_UNPAUSE] = {"resume-endpoint", "Resume endpoint"},
    [BUTTON_MIGRATE] = {"migrate", "Migrate"},
};

static void add_submit(struct page *p, const struct remedy_button *button)
{
    const char *action = buttons[button->action].action;
    const char *consequence = buttons[button->action].consequence;
    char label[HTML_PHRASE_MAX];

    html_phrase(buttons[button->action].label, button->count,
                button->sink != NULL ? "forward" : "message", label);
    if (consequence != NULL)
        page_noted_button(p, action, "Skip", consequence, label);
    else if (button->primary)
        page_primary(p, action, label);
    else
        page_button(p, action, label, false);
}

/* Adds a form with one button; nothing for a user who may not make changes. */
static void remedy_button(struct page *p, const struct remedy_button *button)
{
    if (!p->changes)
        return;
    page_form(p, "");
    page_hidden(p, button->action == BUTTON_RECONCILE ? "id" : "endpoint", button->endpoint);
    page_hidden(p, "type", button->type);
    page_hidden(p, "state", button->state);
    page_hidden(p, "cause", button->cause);
    page_hidden(p, button->action == BUTTON_RECONCILE ? "from" : "since", button->since);
    page_hidden(p, "before", button->before);
    page_hidden(p, "sink", button->sink);
    page_hidden(p, "ignored", button->action == BUTTON_RETRY_IGNORED ? "1" : NULL);
    page_hidden(p, "selection", button->fingerprint);
    add_submit(p, button);
    buf_text(&p->html, "</form>");
}

/* A remedy is a button, a link, or else only advice. */
static const struct {
    bool is_button;
    enum button_action action;
    const char *label, *link, *value; /* value NULL: the finding's reason, or subject */
} controls[REMEDIES] = {
    [REMEDY_MIGRATE] = {.is_button = true, .action = BUTTON_MIGRATE},
    [REMEDY_RECONCILE] = {.is_button = true, .action = BUTTON_RECONCILE},
    [REMEDY_RETRY] = {.is_button = true, .action = BUTTON_RETRY},
    [REMEDY_RETRY_FORWARDS] = {.is_button = true, .action = BUTTON_RETRY},
    [REMEDY_RETRY_IGNORED] = {.is_button = true, .action = BUTTON_RETRY_IGNORED},
    [REMEDY_RETRY_FILTERED] = {.is_button = true, .action = BUTTON_RETRY_IGNORED},
    [REMEDY_SKIP] = {.is_button = true, .action = BUTTON_SKIP},
    [REMEDY_SKIP_FORWARDS] = {.is_button = true, .action = BUTTON_SKIP},
    [REMEDY_SKIP_IGNORED] = {.is_button = true, .action = BUTTON_SKIP_IGNORED},
    [REMEDY_SKIP_FILTERED] = {.is_button = true, .action = BUTTON_SKIP_FILTERED},
    [REMEDY_FORWARD] = {.is_button = true, .action = BUTTON_BACKFILL},
    [REMEDY_FORWARD_SKIP] = {.is_button = true, .action = BUTTON_SKIP_BACKFILL},
    [REMEDY_OUTBOX_RETRY] = {.is_button = true, .action = BUTTON_OUTBOX_RETRY},
    [REMEDY_OUTBOX_SKIP] = {.is_button = true, .action = BUTTON_OUTBOX_SKIP},
    [REMEDY_RESUME] = {.is_button = true, .action = BUTTON_RESUME},
    [REMEDY_RESUME_RESTORED] = {.is_button = true, .action = BUTTON_RESUME},
    [REMEDY_RESUME_ENDPOINT] = {.is_button = true, .action = BUTTON_UNPAUSE},
    [REMEDY_DOCTOR] = {.label = "Run checks", .link = "setup?all", .value = "1"},
    [REMEDY_CONFIG] = {.label = "Run checks", .link = "setup?all", .value = "1"},
    [REMEDY_REJECTED] = {.label = "Inspect requests", .link = "rejected?endpoint"},
    [REMEDY_SKIP_UNVERIFIED] = {.label = "Skip…",
                                .link = "event?id",
                                .value = FAILED_UNVERIFIED_ID},
    [REMEDY_SKIP_OVERSIZED] = {.label = "Skip…", .link = "event?id", .value = FAILED_OVERSIZED_ID},
    [REMEDY_RESPONSE_TIMES] = {.label = "View response times", .link = "endpoint?name"},
    [REMEDY_ALERTS] = {.label = "Open alerts", .link = "alerts?from", .value = "overview"},
    [REMEDY_REVIEW] = {.label = "Open reviews", .link = "reviews?reason"},
    [REMEDY_VARIANTS] = {.label = "Open reviews", .link = "reviews?reason"},
    [REMEDY_OUTBOX_UNROUTED] = {.label = "View messages",
                                .link = "outbox?state",
                                .value = "ignored"},
};

int page_health(const struct page *p, const char *endpoint, struct health *health)
{
    health_init(health);
    health_select(health, endpoint);
    if (p->db != NULL)
        health_load(health, p->db, p->conf);
    else
        health_fail(health, p->conf, p->conf == NULL ? ST_CONF : ST_DB_DOWN, p->sqlstate, p->wrong);
    return status_http(health->failure == ST_OK ? ST_OK : ST_DB_DOWN);
}

static void add_button(struct page *p, const struct finding *f, enum remedy remedy)
{
    const enum button_action action = controls[remedy].action;
    const struct remedy_scope scope = finding_scope(f, remedy);
    char since[TEXT_TIME_MAX], before[TEXT_TIME_MAX], forward[CONF_ENDPOINT_MAX + 1];
    struct remedy_button button = {.action = action,
                                   .type = scope.type,
                                   .since = finding_time(scope.since, since),
                                   .before = finding_time(scope.until, before),
                                   .count = f->count,
                                   .primary = remedy == f->remedy};

    if (action == BUTTON_RESUME || action == BUTTON_BACKFILL || action == BUTTON_SKIP_BACKFILL) {
        button.sink = f->subject;
    } else if (action == BUTTON_SKIP_IGNORED || action == BUTTON_SKIP_FILTERED) {
        button.endpoint = f->subject;
        button.state = "ignored";
        if (f->skip_type != NULL)
            button.count = f->skip_count;
        button.cause = action == BUTTON_SKIP_FILTERED ? CAUSE_FILTERED : NULL;
    } else if (action == BUTTON_RECONCILE || action == BUTTON_RETRY_IGNORED ||
               action == BUTTON_UNPAUSE) {
        button.endpoint = f->subject;
        button.cause = remedy == REMEDY_RETRY_FILTERED ? CAUSE_FILTERED : NULL;
    } else if (f->remedy == REMEDY_RETRY_FORWARDS) { /* the fingerprint is not that of events */
        button.endpoint = f->endpoint;
        button.cause = f->cause;
    } else {
        button.sink = finding_forward(f, forward);
        button.cause = f->cause;
        button.fingerprint = f->fingerprint;
    }
    remedy_button(p, &button);
}

/* Returns whether the remedy cannot work until the configuration is changed, as the finding's
 * advice says. Once an unmatched filter is corrected, forward_missing offers the backfill. */
static bool is_premature(const struct page *p, const struct finding *f, enum remedy remedy)
{
    if (remedy == REMEDY_FORWARD || remedy == REMEDY_FORWARD_SKIP)
        return f->code == FINDING_FILTER_UNMATCHED ||
               !backfill_is_possible(conf_sink(p->conf, f->subject));
    return remedy == REMEDY_RECONCILE && f->lacks_api_key;
}

static void add_remedy(struct page *p, const struct finding *f, enum remedy remedy)
{
    const char *link = controls[remedy].link, *value = controls[remedy].value;

    if (is_premature(p, f, remedy))
        return;
    if (value == NULL)
        value = f->reason != NULL ? f->reason : f->subject;
    if (controls[remedy].is_button)
        add_button(p, f, remedy);
    else if (link != NULL)
        page_link_button(p, link, value, controls[remedy].label);
}

/* The primary action comes last. */
static void add_actions(struct page *p, const struct alert_state *alerts, const struct finding *f)
{
    ui_row_actions(&p->html);
    snooze_control(p, alerts, f);
    add_remedy(p, f, f->alternative);
    if (f->remedy == REMEDY_RETRY)
        page_action(p, "preview", "Preview", "cause", f->cause);
    add_remedy(p, f, f->remedy);
}

static void add_details(struct page *p, const struct finding *f, int64_t now)
{
    char age[TEXT_AGE_MAX];

    buf_text(&p->html, "<small>");
    if (f->event_type != NULL) {
        html_text(&p->html, f->event_type);
        buf_text(&p->html, " · ");
    }
    if (f->since != 0)
        buf_format(&p->html, "began %s ago · ", text_age(now - f->since, age));
    html_element(&p->html, f->cause != NULL ? "code" : "span", f->detail);
    buf_text(&p->html, "</small><small class=\"sentence\">");
    html_lines(&p->html, f->steps);
    buf_text(&p->html, strrchr(f->steps, '\0')[-1] == ';' ? "</small>" : ".</small>"); /* SQL */
}

/* Returns the page that lists what has failed, for page_link. An endpoint's name needs no escaping.
 */
static const char *list_of(const struct finding *f, char out[HTML_PHRASE_MAX])
{
    char forward[CONF_ENDPOINT_MAX + 1];

    if (f->remedy == REMEDY_RETRY_FORWARDS)
        return html_phrase("events?endpoint=@&amp;cause", 0, f->endpoint, out);
    if (f->remedy == REMEDY_OUTBOX_RETRY && f->sink != NULL)
        return html_phrase("outbox?sink=@&amp;cause", 0, finding_forward(f, forward), out);
    return f->remedy == REMEDY_OUTBOX_RETRY ? "outbox?cause" : "events?cause";
}

static void add_finding(struct page *p, const struct alert_state *alerts, const struct finding *f,
                        int64_t now)
{
    char headline[HTML_PHRASE_MAX], list[HTML_PHRASE_MAX];

    buf_format(&p->html, "<div class=\"row\" data-code=\"%s\" data-severity=\"%s\">",
               finding_kinds[f->code].code, severity_name(f->severity));
    ui_badge(&p->html, finding_tone(f), finding_severity(f));
    buf_text(&p->html, "<div class=\"text\"><b>");
    page_link(p, list_of(f, list), f->cause, finding_headline(f, headline));
    buf_text(&p->html, "</b>");
    add_details(p, f, now);
    add_actions(p, alerts, f);
    ui_row_end(&p->html);
}

void findings_card(struct page *p, const struct health *health, const char *subject)
{
    const struct findings *list = &health->findings;
    SCOPED(alert_state) alerts = {0};
    bool loaded = list->count > 0 && alert_state_load(p->conf, &alerts) == ST_OK;
    int count = 0;

    for (int i = 0; i < list->count; i++) {
        if (!finding_concerns(&list->of[i], subject))
            continue;
        if (count == 0)
            ui_card(&p->html, list->of[i].severity == SEVERITY_OK ? "Notices" : "Problems");
        if (count++ < FINDINGS_SHOWN)
            add_finding(p, loaded ? &alerts : NULL, &list->of[i], health->now);
    }
    if (count > FINDINGS_SHOWN)
        buf_format(&p->html, "<p>And %d more.</p>\n", count - FINDINGS_SHOWN);
    if (count > 0)
        ui_card_end(&p->html);
}
