/* One run of the alerts takes the lock, loads the findings, updates the state, notifies each
 * channel, and finally requests the heartbeat URL. */
#include "admin/base_url.h"
#include "admin/rule_check.h"
#include "alert_files.h"
#include "alert_message.h"
#include "alert_store.h"
#include "alert_track.h"
#include "common/clock.h"
#include "common/detach.h"
#include "common/log.h"
#include "conf/session.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum {
    HEALTH_MS = 30000,        /* to load the findings */
    RESTART_MS = 30000,       /* for the database to come back, before that is an outage */
    RECONNECT_MS = 1000,      /* at least, between the attempts in that time */
    EAGER_SECONDS = 300,      /* a failing channel is retried by every run for this long */
    BACKOFF_SECONDS = 900,    /* and then at this interval */
    STATELESS_SECONDS = 3600, /* between messages while the state cannot be saved */
    HEALTHZ_SECONDS = 50,     /* between runs that healthz starts */
    DETACHED_SECONDS = 600,   /* the time limit of such a run */
};

struct run {
    const struct conf *conf;
    struct health *health;
    struct alert_errors *errors;
    struct alert_state state;
    bool saves; /* the lock is held, and the state is writable */
};

static void save_state(struct run *r)
{
    if (r->saves && alert_state_save(r->conf, &r->state) != ST_OK) {
        memcpy(r->errors->state, r->state.error, ALERT_ERROR_MAX);
        r->saves = false;
    }
}

/* If the state cannot be saved, every run would repeat its messages. Saving it at once finds that
 * out before anything is sent. */
static enum status open_state(struct run *r)
{
    enum status status = alert_state_load(r->conf, &r->state);

    if (status == ST_NOMEM)
        return status;
    if (status != ST_OK)
        memcpy(r->errors->state, r->state.error, ALERT_ERROR_MAX);
    r->state.ran_at = clock_wall();
    save_state(r);
    return ST_OK;
}

static void measure_once(struct run *r, struct db *db)
{
    enum status status;

    db_until(db, clock_ms() + HEALTH_MS);
    status = db_ready(db);
    if (status == ST_OK)
        health_load(r->health, db, r->conf);
    else
        health_fail(r->health, r->conf, status, db_failure(db)->sqlstate, db_error(db));
}

/* An outage that has been reported is no restart, and must not hold up every run. */
static bool may_be_restarting(const struct run *r)
{
    return (r->health->failure == ST_DB_DOWN || r->health->failure == ST_DB_LOST) &&
           !alerts_report_outage(&r->state);
}

/* Waits for a database that restarts. Leaving that to the next run would delay a real alert by a
 * period of cron, which is an hour on some hosts. */
static void measure(struct run *r, struct db *db)
{
    const struct thresholds thresholds = r->health->thresholds;
    int64_t deadline;

    rule_check_due(r->conf);
    base_url_check_due(r->conf);
    deadline = clock_ms() + RESTART_MS;
    for (;;) {
        r->health->is_periodic = true;
        measure_once(r, db);
        if (!may_be_restarting(r) || clock_left(deadline) == 0)
            return;
        r->state.met_restart = true;
        clock_jitter(RECONNECT_MS, 2 * RECONNECT_MS, deadline + RECONNECT_MS);
        health_release(r->health);
        health_init(r->health);
        r->health->thresholds = thresholds;
    }
}

static enum status load_findings(struct run *r, const char *conf_error)
{
    static const struct finding bad_state = {
        .code = FINDING_ALERTS_FAILING,
        .severity = SEVERITY_WARNING,
        .subject = "state",
        .advice =
            "check the state directory; without it, alerts are repeated and sent only hourly"};
    SCOPED(db) *db = conf_error == NULL ? conf_session(r->conf, NULL) : NULL;

    if (conf_error != NULL)
        health_fail(r->health, NULL, ST_CONF, "", conf_error);
    else if (db != NULL)
        measure(r, db);
    else
        return ST_NOMEM;
    if (r->saves)
        snoozes_maintain(r->conf, r->health->failure == ST_OK ? db : NULL);
    if (r->errors->state[0] != '\0')
        findings_add(&r->health->findings, &bad_state, "%s", r->errors->state);
    return r->health->findings.starved || r->health->failure == ST_NOMEM ? ST_NOMEM : ST_OK;
}

/* A send that timed out may have been delivered. Retries slow down so that they do not flood the
 * recipient. */
static bool is_backing_off(const struct alert_channel *c, int64_t now)
{
    return c->failing_since != 0 && c->failed_at - c->failing_since >= EAGER_SECONDS &&
           llabs(now - c->failed_at) < BACKOFF_SECONDS;
}

static void attempt(struct run *r, const struct alert_message *m)
{
    struct alert_channel *c = &r->state.channels[m->channel];

    if (message_send(m, c->error)) {
        alerts_mark_sent(&r->state, m->channel);
        *c = (struct alert_channel){.id = c->id, .sent_at = r->state.ran_at};
    } else {
        c->failed_at = r->state.ran_at;
        if (c->failing_since == 0)
            c->failing_since = c->failed_at;
    }
    save_state(r);
}

/* Returns whether the channel is up to date. A channel with unusable settings is tried even with
 * nothing to send, so that it is reported before an alert depends on it. */
static bool notify(struct run *r, int i)
{
    const struct alert_message m = {&r->conf->alerts, &r->state, i, NULL};
    const struct conf_channel *channel = &m.conf->channels[i];
    struct alert_channel *c = &r->state.channels[i];
    bool always = channel->type == CHANNEL_HEARTBEAT || conf_channel_error(m.conf, channel) != NULL;

    if (channel->type == CHANNEL_CRON && !m.conf->prints)
        return true; /* its messages wait for the run that prints */
    if (!always && message_count(&m) == 0)
        *c = (struct alert_channel){.id = c->id, .sent_at = c->sent_at};
    else if (always || !is_backing_off(c, r->state.ran_at))
        attempt(r, &m);
    memcpy(r->errors->channels[i], c->error, ALERT_ERROR_MAX);
    return c->failing_since == 0;
}

/* The heartbeat means that alerts get through, so any failure withholds it. */
static enum status notify_all(struct run *r)
{
    const struct conf_alerts *conf = &r->conf->alerts;
    int heartbeat = -1;
    bool delivered = true;

    if (!r->saves && alert_throttle(r->conf, "stateless.stamp", STATELESS_SECONDS) == THROTTLE_WAIT)
        return ST_REFUSED;
    for (int i = 0; i < conf->count; i++) {
        if (conf->channels[i].type == CHANNEL_HEARTBEAT)
            heartbeat = i;
        else if (!notify(r, i))
            delivered = false;
    }
    save_state(r);
    if (!delivered || r->errors->state[0] != '\0' || conf->wrong != NULL)
        return ST_REFUSED;
    return heartbeat < 0 || notify(r, heartbeat) ? ST_OK : ST_REFUSED;
}

static void mark_cron_channel(const struct conf *conf)
{
    const int fd = alert_file_lock(conf, CONF_CRON_MARK, 0);

    if (fd >= 0)
        close(fd);
}

static enum status track_and_notify(struct run *r, const char *conf_error)
{
    TRY(open_state(r));
    TRY(load_findings(r, conf_error));
    TRY(alerts_track(&r->conf->alerts, r->health, &r->state));
    save_state(r);
    return notify_all(r);
}

enum status alerts_run(const struct conf *conf, const char *conf_error, struct health *health,
                       struct alert_errors *errors)
{
    int lock = alert_file_lock(conf, ALERTS_LOCK, 0);
    struct run r = {.conf = conf, .health = health, .errors = errors, .saves = lock >= 0};
    enum status status;

    *errors = (struct alert_errors){0};
    if (lock < 0 && errno == EWOULDBLOCK)
        return ST_OK;
    if (lock < 0)
        (void)alert_file_error(conf, errors->state); /* the alerts are still sent */
    else if (conf->alerts.prints)
        mark_cron_channel(conf);
    status = track_and_notify(&r, conf_error);
    alert_state_release(&r.state);
    health_release(health);
    if (lock >= 0)
        close(lock);
    return status;
}

static void drop_line(void *to UNUSED, const char *line UNUSED, size_t len UNUSED)
{
}

/* A detached process has closed the log's descriptors, so it cannot log. Its failures appear as
 * findings, and withhold the heartbeat. */
static void run_silently(void *conf)
{
    struct alert_errors errors;
    struct health health;

    log_to(drop_line, NULL);
    health_init(&health);
    (void)alerts_run(*(const struct conf **)conf, NULL, &health, &errors);
}

/* Anyone can request healthz, so nothing runs without the throttle. */
void alerts_run_detached(const struct conf *conf)
{
    enum throttle throttle = alert_throttle(conf, "healthz.stamp", HEALTHZ_SECONDS);

    if (throttle == THROTTLE_UNKNOWN)
        log_say("alerts: cannot write to %s or a temporary directory", conf->alerts.state);
    if (throttle == THROTTLE_DUE && !detach_run(run_silently, &conf, -1, DETACHED_SECONDS))
        log_say("alerts: cannot start a process");
}

bool alerts_writable(const struct conf *conf, char error[ALERT_ERROR_MAX])
{
    int lock = alert_file_lock(conf, SNOOZES_LOCK, 0);
    bool writable = (lock >= 0 || errno == EWOULDBLOCK) && access(conf->alerts.state, W_OK) == 0;

    if (!writable)
        (void)alert_file_error(conf, error);
    if (lock >= 0)
        close(lock);
    return writable;
}
