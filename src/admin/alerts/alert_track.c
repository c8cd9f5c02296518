#include "alert_track.h"

#include "alert_records.h"
#include "alert_store.h"
#include "common/digest.h"
#include "stats/response_counts.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

enum { RECONNECT_SECONDS = 15, REMINDER_SECONDS = 86400 };

/* The finding for a stopped daemon, and the finding that it soon causes as well. */
static const struct {
    enum finding_code down, overdue;
} daemons[] = {
    {FINDING_WORKER_DOWN, FINDING_EVENTS_OVERDUE},
    {FINDING_DISPATCHER_DOWN, FINDING_MESSAGES_OVERDUE},
};

static bool has_code(const struct alert *a, enum finding_code code)
{
    return strcmp(a->code, finding_kinds[code].code) == 0;
}

static void announce(struct alert *a, enum alert_event event, int64_t now)
{
    a->announced_at = now;
    a->event = event;
    a->pending = ALL_CHANNELS;
}

static struct alert *find_alert(const struct alert_state *state, const struct alert *key)
{
    for (int i = 0; i < state->alerts.count; i++) {
        struct alert *a = alert_at(state, i);

        if (strcmp(a->subject, key->subject) == 0 && strcmp(a->code, key->code) == 0)
            return a;
    }
    return NULL;
}

/* Returns what tells a finding from others with its code and subject, or NULL. Whoever corrects one
 * error in the installation must hear of the next. */
static const char *cause_of(const struct finding *f)
{
    if (f->code == FINDING_CONFIG_UNUSABLE || f->code == FINDING_CONFIG_SECTION ||
        f->code == FINDING_CRON_ERROR)
        return f->detail;
    return f->cause != NULL ? f->cause : f->reason;
}

/* Returns whether the cause is new. Once the list is full, further causes send nothing. */
static bool add_cause(struct alert *a, const struct finding *f)
{
    const char *cause = cause_of(f);
    size_t len = strlen(a->causes);
    char word[16];

    if (cause == NULL || len + 2 * sizeof(word) > sizeof(a->causes))
        return false;
    snprintf(word, sizeof(word), "%08" PRIx32, (uint32_t)digest_quick(cause));
    if (text_has_word(a->causes, word))
        return false;
    snprintf(a->causes + len, sizeof(a->causes) - len, "%s ", word);
    return true;
}

/* The forwards of all endpoints share an alert, because receivers tell alerts apart by code and
 * subject. Returns whether the finding adds a further endpoint to it. */
static bool add_name(struct alert *a, const struct finding *f)
{
    size_t len = strlen(a->names);
    char name[ALERT_SUBJECT_MAX];

    text_clean(name, sizeof(name), finding_name(f), sizeof(name), 0);
    a->of_forwards = f->sink != NULL && (len == 0 || a->of_forwards);
    if (strchr(name, ' ') != NULL || text_has_word(a->names, name) ||
        len + strlen(name) + 2 > sizeof(a->names))
        return false;
    if (len > 0)
        a->names[len++] = ' ';
    memcpy(a->names + len, name, strlen(name) + 1);
    return len > 0;
}

static bool is_snoozed(const struct alert_state *state, const struct finding *f)
{
    return snooze_find(state, finding_kinds[f->code].code, finding_name(f)) != NULL;
}

/* A message quotes one finding of an alert, which must not be one that the reader has dismissed. */
static bool is_better_quote(const struct alert_state *state, const struct alert *a,
                            const struct finding *f, bool new_cause)
{
    if (is_snoozed(state, a->finding) != is_snoozed(state, f))
        return !is_snoozed(state, f);
    return new_cause && a->notified != 0;
}

/* Severity only rises, so a figure that hovers around a threshold escalates once. */
static void update_alert(const struct alert_state *state, struct alert *a, const struct finding *f)
{
    const int64_t now = state->ran_at;
    bool new_name = add_name(a, f), new_cause = add_cause(a, f) || new_name;

    if (a->findings++ == 0 || is_better_quote(state, a, f, new_cause))
        a->finding = f;
    a->absent_since = 0;
    if (f->severity > a->severity) {
        a->severity = f->severity;
        announce(a, ALERT_ESCALATED, now);
    } else if (new_cause) {
        announce(a, ALERT_NEW_CAUSE, now);
    }
}

static bool is_symptom(const struct health *h, const struct finding *f)
{
    for (size_t i = 0; i < ARRAY_LEN(daemons); i++) {
        const struct finding *down = findings_find(&h->findings, daemons[i].down, NULL);

        if (f->code == daemons[i].overdue && down != NULL)
            return down->severity != SEVERITY_OK;
    }
    return false;
}

static bool opens_alert(const struct conf_alerts *conf, const struct health *h,
                        const struct finding *f)
{
    if (f->severity == SEVERITY_CRITICAL || f->code == FINDING_ALERTS_FAILING)
        return true;
    return !conf->critical_only && !is_symptom(h, f);
}

/* Returns the latest alert about an unavailable database, which may be resolved; or NULL. */
static const struct alert *find_outage(const struct alert_state *state)
{
    for (int i = 0; i < state->alerts.count; i++) {
        if (has_code(alert_at(state, i), FINDING_DATABASE_UNAVAILABLE))
            return alert_at(state, i);
    }
    return NULL;
}

bool alerts_report_outage(const struct alert_state *state)
{
    const struct alert *outage = find_outage(state);

    return outage != NULL && outage->absent_since == 0;
}

/* No process can write its heartbeat during a database outage, so afterwards all seem to be down,
 * and a run of cron that met the outage seems to be missing. Tells whether the finding is of that
 * kind, and the process should get more time. */
static bool awaits_heartbeat(const struct alert_state *state, const struct finding *f)
{
    const struct alert *outage = find_outage(state);
    int seconds = RECONNECT_SECONDS;

    if (f->code == FINDING_RESPONDER_DOWN)
        seconds += COUNTS_EACH_MS / 1000;
    else if (f->code != FINDING_WORKER_DOWN && f->code != FINDING_DISPATCHER_DOWN &&
             f->code != FINDING_CRON_MISSING)
        return false;
    if (state->met_restart || alerts_report_outage(state))
        return true;
    return outage != NULL && llabs(state->ran_at - outage->absent_since) < seconds;
}

static bool resolved_recently(const struct conf_alerts *conf, const struct alert *a, int64_t now)
{
    return llabs(now - a->resolved_at) < conf->flap_window;
}

static enum status track_finding(const struct conf_alerts *conf, const struct health *h,
                                 const struct finding *f, struct alert_state *state)
{
    struct alert opened = {.severity = f->severity, .opened_at = state->ran_at}, *a;

    snprintf(opened.code, sizeof(opened.code), "%s", finding_kinds[f->code].code);
    text_clean(opened.subject, sizeof(opened.subject), f->subject, sizeof(opened.subject), 0);
    a = find_alert(state, &opened);
    if (a == NULL || a->event == ALERT_RESOLVED) {
        if (!opens_alert(conf, h, f) || awaits_heartbeat(state, f))
            return ST_OK;
        opened.flapping =
            a != NULL && a->notified != 0 && resolved_recently(conf, a, state->ran_at);
        if (a == NULL)
            a = alert_list_add(&state->alerts, sizeof(*a));
        if (a == NULL)
            return ST_NOMEM;
        *a = opened;
        announce(a, ALERT_OPENED, state->ran_at);
    }
    update_alert(state, a, f);
    return ST_OK;
}

/* While a daemon is given time to restart or reconnect, its finding has severity ok. That must not
 * resolve its alert, because the daemon is not back yet. */
static bool awaits_daemon(const struct health *h, const struct alert *a)
{
    for (size_t i = 0; i < ARRAY_LEN(daemons); i++) {
        if (has_code(a, daemons[i].down))
            return findings_find(&h->findings, daemons[i].down, NULL) != NULL;
    }
    return false;
}

/* Returns whether the finding would be listed if the problem still existed. */
static bool is_measured(const struct health *h, const struct alert *a)
{
    if (h->failure == ST_OK)
        return !h->findings.truncated || a->causes[0] == '\0';
    return h->conf != NULL &&
           (has_code(a, FINDING_CONFIG_UNUSABLE) || has_code(a, FINDING_CONFIG_SECTION) ||
            has_code(a, FINDING_SECRET_FILE) || has_code(a, FINDING_SECRET_EMPTY) ||
            has_code(a, FINDING_ALERTS_FAILING) || has_code(a, FINDING_URL_FAILING) ||
            has_code(a, FINDING_CRON_ERROR) || has_code(a, FINDING_BACKUP_FAILING));
}

static void track_absence(const struct conf_alerts *conf, const struct health *h, struct alert *a,
                          int64_t now)
{
    if (!is_measured(h, a) || awaits_daemon(h, a)) {
        a->absent_since = 0;
        return;
    }
    if (a->absent_since == 0 || a->absent_since > now)
        a->absent_since = now;
    if (a->flapping && now - a->absent_since < conf->flap_window)
        return;
    announce(a, ALERT_RESOLVED, now);
    a->resolved_at = now;
    if (a->snoozed)
        a->pending = a->notified;
}

/* One endpoint can keep a shared alert open for weeks. The others leave it after the flap window
 * without a finding, so that their next failure is announced. */
static void track_names(const struct conf_alerts *conf, const struct health *h, struct alert *a,
                        int64_t now)
{
    struct alert current = {0};

    for (int i = 0; i < h->findings.count; i++) {
        const struct finding *f = &h->findings.of[i];

        if (f->severity != SEVERITY_OK && f->code == a->finding->code &&
            strcmp(f->subject, a->finding->subject) == 0)
            add_name(&current, f);
    }
    if (strlen(current.names) >= strlen(a->names)) {
        a->narrower_since = 0;
    } else if (a->narrower_since == 0) {
        a->narrower_since = now;
    } else if (llabs(now - a->narrower_since) >= conf->flap_window) {
        memcpy(a->names, current.names, sizeof(a->names));
        a->of_forwards = current.of_forwards;
        a->narrower_since = 0;
    }
}

/* A reminder follows a snooze, and a day without a message, because one message may be lost or
 * overlooked. It waits until the finding is seen again. */
static void track_reminder(const struct alert_state *state, struct alert *a)
{
    const bool is_overdue = llabs(state->ran_at - a->announced_at) >= REMINDER_SECONDS;

    if (alert_is_snoozed(state, a)) {
        a->snoozed = true;
    } else if (a->finding != NULL && (a->snoozed || is_overdue)) {
        a->snoozed = false;
        announce(a, ALERT_REMINDER, state->ran_at);
    }
}

/* Returns a bit for each channel that gets the alert. A channel is not told about its own failure:
 * by the time the message arrived, the failure would be over. */
static int64_t recipients(const struct conf_alerts *conf, const struct alert *a)
{
    int64_t bits = 0;

    for (int i = 0; i < conf->count; i++) {
        const struct conf_channel *c = &conf->channels[i];

        if (c->type != CHANNEL_HEARTBEAT &&
            !(has_code(a, FINDING_ALERTS_FAILING) && strcmp(a->subject, c->name) == 0))
            bits |= 1 << i;
    }
    return bits;
}

static int urgency(const struct alert *a)
{
    return a->event == ALERT_RESOLVED ? 0 : (int)a->severity;
}

static int compare_alerts(const void *left, const void *right)
{
    const struct alert *a = left, *b = right;
    int order = urgency(b) - urgency(a);

    if (order == 0)
        order = strcmp(a->code, b->code);
    return order != 0 ? order : strcmp(a->subject, b->subject);
}

enum status alerts_track(const struct conf_alerts *conf, const struct health *health,
                         struct alert_state *state)
{
    int kept = 0;

    for (int i = 0; i < health->findings.count; i++) {
        const struct finding *f = &health->findings.of[i];

        if (f->severity != SEVERITY_OK && track_finding(conf, health, f, state) != ST_OK)
            return ST_NOMEM;
    }
    for (int i = 0; i < state->alerts.count; i++) {
        struct alert *a = alert_at(state, i);

        if (a->finding != NULL && is_measured(health, a))
            track_names(conf, health, a, state->ran_at);
        track_reminder(state, a);
        if (a->event != ALERT_RESOLVED && a->finding == NULL)
            track_absence(conf, health, a, state->ran_at);
        a->pending &= recipients(conf, a);
        if (a->event != ALERT_RESOLVED || a->pending != 0 ||
            resolved_recently(conf, a, state->ran_at))
            *alert_at(state, kept++) = *a;
    }
    state->alerts.count = kept;
    if (kept > 0)
        qsort(state->alerts.of, (size_t)kept, sizeof(struct alert), compare_alerts);
    return ST_OK;
}

bool alert_is_due(const struct alert *alert, int channel)
{
    return (alert->pending & (1 << channel)) != 0 &&
           (!alert->snoozed || alert->event == ALERT_RESOLVED);
}

void alerts_mark_sent(struct alert_state *state, int channel)
{
    for (int i = 0; i < state->alerts.count; i++) {
        struct alert *a = alert_at(state, i);

        if (alert_is_due(a, channel)) {
            a->pending &= ~(1 << channel);
            a->notified |= 1 << channel;
        }
    }
}
