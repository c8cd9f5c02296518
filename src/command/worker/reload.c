#include "reload.h"

#include "common/clock.h"
#include "common/log.h"
#include "common/stop.h"
#include "conf/session.h"
#include "stats/outdated.h"

#include <stdlib.h>
#include <string.h>

/* One reading of a source. */
struct reading {
    struct reading *older;
    struct conf *conf, *whole; /* as in struct job; both may be NULL */
};

/* A source is the configuration, or the value of --database. A file may be read while it is being
 * written, so a change is used only once it is valid and has stayed the same for half a second. */
struct reload_source {
    struct reading *used; /* newest first, for running attempts; NULL: the job has its first one */
    struct reading *next; /* read since; NULL: none */
    enum status status;
    char error[CONF_ERROR_MAX];
    int64_t evaluate_at;  /* clock_ms from which next is evaluated, or evaluated again */
    int failed_logins;    /* with next */
    bool accepted;        /* next is usable */
    const char *obstacle; /* why it is not; or NULL */
};

struct reload {
    struct job *job;
    struct db *next_db; /* logged in for an accepted change; NULL: the session stays */
    struct outdated outdated;
    struct reload_source conf, url;
    int64_t next_check; /* clock_ms */
};

enum {
    CHECK_MS = 450,
    LOGIN_MS = 1000, /* to try a new database; doubles after each failure, as does the pause */
    LOGIN_MAX_MS = 4000,
    PAUSE_MAX_MS = 10000,
    DENIED_PAUSE_MAX_MS = 60000, /* hosts ban clients that keep trying */
};

static const struct conf_lookup lookup = {.need = CONF_SINKS_SECRETS};

struct conf *reload_read_whole(const struct conf *conf)
{
    static const struct conf_lookup all = {.need = CONF_ALL_SECRETS};
    char error[CONF_ERROR_MAX];
    struct conf *whole;

    if (conf_load(conf->source, &all, &whole, error) == ST_OK)
        return whole;
    conf_free(whole);
    return NULL;
}

/* Frees the reading at a link, and takes it off its list. */
static void drop_reading(struct reading **link)
{
    struct reading *reading = *link;

    *link = reading->older;
    conf_free(reading->conf);
    conf_free(reading->whole);
    free(reading);
}

static bool files_changed(const struct conf *conf, const struct conf *whole)
{
    return conf == NULL || conf_changed(conf) || (whole != NULL && conf_changed(whole));
}

/* Returns whether the files have changed since they were last read, and prepares s->next. */
static bool is_outdated(struct reload_source *s, const struct conf *conf, const struct conf *whole)
{
    if (!(s->next != NULL ? files_changed(s->next->conf, s->next->whole)
                          : files_changed(conf, whole)))
        return false;
    if (s->next != NULL)
        drop_reading(&s->next);
    *s = (struct reload_source){.used = s->used, .next = calloc(1, sizeof(*s->next))};
    return s->next != NULL;
}

/* Returns why the job cannot switch to s->next, apart from its database; NULL if it can. */
static const char *find_obstacle(const struct job *job, const struct reload_source *s)
{
    const struct conf *next = s->next->conf, *whole = s->next->whole;
    const char *error = NULL;

    if (s->status != ST_OK)
        return s->error;
    if (whole != NULL)
        error = conf_new_error(job->whole_conf != NULL ? job->whole_conf : job->conf, whole, 0);
    if (error != NULL || (job->works && !job->drain))
        return error;
    if (job->processes > 1 && conf_has_sink(next, SINK_STDOUT))
        return STDOUT_NEEDS_ONE_JOB;
    if (next->site != NULL && conf_has_sink(next, SINK_STDOUT))
        return "a sink of type stdout needs hookonce dispatch with this site's file";
    return conf_new_error(job->conf, next, CONF_USES_ENDPOINTS | CONF_USES_SINKS);
}

/* Opens r->next_db for the job as s->next changes it. Returns why that failed, or NULL. */
static const char *try_login(struct reload *r, struct reload_source *s, const struct job *changed)
{
    static const struct db_limits limits = {.lock_ms = LOGIN_MS};
    struct db *db = job_session(changed);
    struct db_rows *rows = NULL;
    enum status status;

    if (db != NULL)
        db_until(db, clock_ms() + backoff_ms(LOGIN_MS, LOGIN_MAX_MS, s->failed_logins));
    status = conf_try_login(db, s->next->conf->source, s->error);
    if (status != ST_OK) {
        int max_ms = status == ST_DB_DENIED ? DENIED_PAUSE_MAX_MS : PAUSE_MAX_MS;

        s->evaluate_at = clock_ms() + backoff_ms(LOGIN_MS, max_ms, s->failed_logins++);
        db_free(db);
        return s->error;
    }
    db_until(db, clock_ms() + LOGIN_MAX_MS);
    if (db_transaction(db, &limits, "SELECT 1", NULL, &rows) == ST_OK) /* for db_same_inbox */
        db_rows_free(rows);
    r->next_db = db;
    return NULL;
}

static void conclude(struct reload_source *s, const char *obstacle)
{
    if (obstacle != NULL && s->obstacle == NULL)
        log_say("keeping the previous configuration: %s", obstacle);
    s->obstacle = obstacle;
    s->accepted = obstacle == NULL;
}

static void check_conf(struct reload *r)
{
    struct reload_source *s = &r->conf;
    const struct job *job = r->job;
    struct job changed = *job;
    const char *obstacle;

    if (is_outdated(s, job->conf, job->whole_conf)) {
        s->status = conf_load(job->conf->source, &lookup, &s->next->conf, s->error);
        s->next->whole = reload_read_whole(job->conf);
    } else if (s->next != NULL && clock_ms() >= s->evaluate_at) {
        s->evaluate_at = INT64_MAX;
        changed.conf = s->next->conf;
        obstacle = find_obstacle(job, s);
        if (obstacle == NULL && job->url == NULL && !conf_same_session(job->conf, changed.conf))
            obstacle = try_login(r, s, &changed);
        conclude(s, obstacle);
    }
}

/* Checks the value of --database. An invalid value leaves no configuration to watch, so it is read
 * again at each check. */
static void check_url(struct reload *r)
{
    struct reload_source *s = &r->url;
    const struct conf *used = r->job->url_source;
    struct job changed = *r->job;

    if (is_outdated(s, used, NULL)) {
        s->status = conf_database(used->written_database.text, &lookup, &s->next->conf, s->error);
        s->obstacle = s->status != ST_OK ? s->error : NULL;
    } else if (s->next != NULL && clock_ms() >= s->evaluate_at) {
        changed.url = s->next->conf->database;
        conclude(s, strcmp(changed.url, used->database) != 0 ? try_login(r, s, &changed) : NULL);
    }
}

static void report_obstacle(struct reload *r)
{
    const char *why = r->conf.obstacle != NULL ? r->conf.obstacle : r->url.obstacle;

    if (why == NULL)
        return;
    outdated_set(&r->outdated, r->job->works ? "worker" : "dispatcher", why);
    (void)outdated_write(&r->outdated, r->job->db);
}

static void withdraw_obstacle(struct reload *r)
{
    outdated_clear(&r->outdated);
    (void)outdated_write(&r->outdated, r->job->db);
}

/* Frees the replaced readings that no attempt uses, and with them their secrets. */
static void drop_unused(struct reload_source *s, const struct job *job)
{
    for (struct reading *kept = s->used; kept != NULL && kept->older != NULL;) {
        if (dispatch_uses(job->dispatcher, kept->older->conf))
            kept = kept->older;
        else
            drop_reading(&kept->older);
    }
}

bool reload_has_change(struct reload *r)
{
    if (!r->conf.accepted && !r->url.accepted && clock_left(r->next_check) == 0) {
        drop_unused(&r->conf, r->job);
        drop_unused(&r->url, r->job);
        if (r->job->conf != NULL)
            check_conf(r);
        if (r->job->url_source != NULL)
            check_url(r);
        report_obstacle(r);
        r->next_check = clock_ms() + CHECK_MS;
    }
    return r->conf.accepted || r->url.accepted;
}

bool reload_keeps_inbox(const struct reload *r)
{
    return (r->conf.accepted || r->url.accepted) &&
           (r->next_db == NULL || db_same_inbox(r->job->db, r->next_db));
}

/* Returns the reading that a source now uses; NULL if there is no change. */
static const struct reading *adopt(struct reload_source *s)
{
    if (!s->accepted)
        return NULL;
    s->next->older = s->used;
    *s = (struct reload_source){.used = s->next};
    return s->used;
}

bool reload_apply(struct reload *r)
{
    struct job *job = r->job;
    const struct reading *conf = adopt(&r->conf), *url = adopt(&r->url);

    if (conf == NULL && url == NULL)
        return false;
    if (job->reloaded != NULL)
        *job->reloaded = true;
    withdraw_obstacle(r);
    if (url != NULL) {
        job->url_source = url->conf;
        job->url = url->conf->database;
    }
    if (conf != NULL) {
        job->conf = conf->conf;
        job->whole_conf = conf->whole;
        if (job->works && job->drain)
            job->dispatches = conf_can_dispatch(job->conf);
        log_open(job->conf->log != NULL ? job->conf->log : "stderr");
    }
    if (r->next_db != NULL) {
        db_free(job->db);
        job->db = r->next_db;
        r->next_db = NULL;
    }
    if (job->conf != NULL) /* also applies with --database */
        db_set_prepare(job->db, job->conf->prepare);
    log_say("reloaded the configuration");
    return true;
}

struct reload *reload_new(struct job *job)
{
    struct reload *r = calloc(1, sizeof(*r));

    job->db = r != NULL ? job_session(job) : NULL;
    if (job->db == NULL) {
        free(r);
        return NULL;
    }
    r->job = job;
    return r;
}

static void release_source(struct reload_source *s)
{
    while (s->used != NULL)
        drop_reading(&s->used);
    if (s->next != NULL)
        drop_reading(&s->next);
}

void reload_free(struct reload *r)
{
    if (r == NULL)
        return;
    job_finish(r->job);
    withdraw_obstacle(r);
    db_free(r->job->db);
    r->job->db = NULL;
    db_free(r->next_db);
    release_source(&r->conf);
    release_source(&r->url);
    free(r);
}

/* Returns whether there may be a newer valid reading than the inherited one: a change that is not
 * evaluated yet, or one that another process had adopted before the source became unusable. */
static bool is_behind(const struct job *job, const struct reload_source *s)
{
    return s->next != NULL && (s->obstacle == NULL || (job->reloaded != NULL && *job->reloaded));
}

/* A process that replaces a crashed one inherits the configuration with which their parent started,
 * and must do no work with it if there is a newer one. */
static void catch_up(struct reload *r)
{
    while (!reload_has_change(r) && !stop_requested() &&
           (is_behind(r->job, &r->conf) || is_behind(r->job, &r->url)))
        stop_wait(-1, clock_left(r->next_check));
    (void)reload_apply(r);
}

/* A dispatcher without sinks leaves the database alone, so messages wait as if none ran. */
static void wait_for_sinks(struct reload *r)
{
    struct job *job = r->job;

    log_say("nothing to send: waiting for a forward or another destination in %s",
            job->conf->source);
    if (job_is_sending(job))
        (void)job_send_messages(job); /* a daemon outlasts a failure of the database */
    while (!stop_requested() && clock_left(job->until_ms) > 0 && !reload_has_change(r)) {
        db_close(job->db);
        stop_wait(-1, CHECK_MS);
    }
}

static bool interrupts(void *self)
{
    return reload_has_change(self);
}

static bool continues(void *self)
{
    return reload_keeps_inbox(self);
}

enum status reload_run(const struct job *first)
{
    struct job job = *first;
    struct reload *r = reload_new(&job);
    const struct queue_observer observer = {interrupts, NULL, r, continues};
    enum status status = ST_OK;

    if (r == NULL)
        return ST_NOMEM;
    job.observer = &observer;
    catch_up(r);
    do {
        if (job.works || job.drain || conf_can_dispatch(job.conf))
            status = job_run(&job);
        else
            wait_for_sinks(r);
    } while (status == ST_OK && reload_apply(r));
    reload_free(r);
    return status;
}
