#include "reload.h"

#include "common/clock.h"
#include "common/log.h"
#include "common/stop.h"
#include "stats/outdated.h"

/* A source is the configuration, or the value of --database. It owns the configurations that it
 * loads. A file may be read while it is being written, so a change is used only once it is valid
 * and has stayed the same for half a second. */
struct reload_source {
    struct conf *used; /* NULL: the job has its first one */
    struct conf *next; /* loaded since; NULL: none */
    enum status status;
    char error[CONF_ERROR_MAX];
    bool checked, accepted; /* whether next has been validated, and is usable */
    const char *obstacle;   /* why it is not; or NULL */
};

struct worker_reload {
    struct job *job;
    struct db *db; /* of the running job; else NULL */
    struct outdated outdated;
    struct reload_source conf, url;
    int64_t next_check; /* clock_ms */
};

enum { CHECK_MS = 450 };

static const struct conf_lookup lookup = {.need = CONF_SINKS_SECRETS};

/* Returns whether the files have changed since they were last read, and prepares to read them. */
static bool is_outdated(struct reload_source *s, const struct conf *used)
{
    if (used == NULL || !conf_changed(s->next != NULL ? s->next : used))
        return false;
    conf_free(s->next);
    s->next = NULL;
    s->checked = false;
    s->obstacle = NULL;
    return true;
}

/* Returns why the job cannot switch to s->next; NULL if it can. */
static const char *reload_obstacle(const struct job *job, const struct reload_source *s)
{
    if (s->status != ST_OK)
        return s->error;
    if (!job->dispatches && !job->drain)
        return NULL;
    if (job->processes > 1 && conf_has_sink(s->next, SINK_STDOUT))
        return STDOUT_NEEDS_ONE_JOB;
    if (!job->dispatches)
        return NULL;
    /* A misspelled [sink NAME] must not count as a removed sink, whose deliveries are dropped. */
    if (s->next->unknown != NULL &&
        (job->conf->unknown == NULL || s->next->sink_count < job->conf->sink_count))
        return s->next->unknown;
    return conf_sink_error(s->next);
}

static void check_conf(struct reload_source *s, const struct job *job)
{
    if (is_outdated(s, job->conf)) {
        s->status = conf_load(job->conf->source, &lookup, &s->next, s->error);
    } else if (s->next != NULL && !s->checked) {
        s->obstacle = reload_obstacle(job, s);
        if (s->obstacle != NULL)
            log_say("keeping the previous configuration: %s", s->obstacle);
        s->checked = true;
        s->accepted = s->obstacle == NULL;
    }
}

/* Checks the value of --database. An invalid value leaves no configuration to watch, so it is read
 * again at each check. */
static void check_url(struct reload_source *s, const struct conf *used)
{
    if (is_outdated(s, used))
        s->status = conf_database(used->written_database.text, &lookup, &s->next, s->error);
    else
        s->accepted = s->next != NULL;
    s->obstacle = s->status != ST_OK ? s->error : NULL;
}

static void report_obstacle(struct worker_reload *r)
{
    const char *why = r->conf.obstacle != NULL ? r->conf.obstacle : r->url.obstacle;

    if (why == NULL || r->db == NULL)
        return;
    outdated_set(&r->outdated, r->job->works ? "worker" : "dispatcher", why);
    (void)outdated_write(&r->outdated, r->db);
}

static bool has_change(void *self)
{
    struct worker_reload *r = self;

    if (!r->conf.accepted && !r->url.accepted && clock_left(r->next_check) == 0) {
        check_conf(&r->conf, r->job);
        check_url(&r->url, r->job->url_source);
        report_obstacle(r);
        r->next_check = clock_ms() + CHECK_MS;
    }
    return r->conf.accepted || r->url.accepted;
}

static bool adopt(struct reload_source *s, const struct conf **into)
{
    if (!s->accepted)
        return false;
    conf_free(s->used);
    *s = (struct reload_source){.used = s->next};
    *into = s->used;
    return true;
}

/* Changes the job, which must not be running. Returns false if there is no change. */
static bool worker_reload_apply(struct worker_reload *reload)
{
    struct job *job = reload->job;
    bool conf = adopt(&reload->conf, &job->conf), url = adopt(&reload->url, &job->url_source);

    if (url)
        job->url = job->url_source->database;
    if (conf && job->works && job->drain)
        job->dispatches = job_can_dispatch(job->conf);
    if (conf)
        log_open(job->conf->log != NULL ? job->conf->log : "stderr");
    if (conf || url)
        log_say("reloaded the configuration");
    return conf || url;
}

static void worker_reload_release(struct worker_reload *reload)
{
    conf_free(reload->conf.used);
    conf_free(reload->conf.next);
    conf_free(reload->url.used);
    conf_free(reload->url.next);
}

/* A process that replaces a crashed one inherits the configuration with which their parent started,
 * and must do no work with it if there is a newer one. */
static void catch_up(struct worker_reload *reload)
{
    while (!has_change(reload) && reload->conf.next != NULL && !reload->conf.checked &&
           !stop_requested())
        (void)!stop_wait(-1, clock_left(reload->next_check));
    (void)worker_reload_apply(reload);
}

/* A dispatcher without sinks leaves the database alone, so messages wait as if none ran. */
static void wait_for_sinks(struct worker_reload *reload)
{
    const struct job *job = reload->job;

    log_say("nothing to send: waiting for a forward or a sink in %s", job->conf->source);
    while (!stop_requested() && clock_left(job->until_ms) > 0 && !has_change(reload)) {
        db_close(reload->db);
        (void)!stop_wait(-1, CHECK_MS);
    }
}

/* Runs the job with a new session, until it ends or there is a change to apply. */
static enum status run_session(struct worker_reload *reload)
{
    const struct job *job = reload->job;
    enum status status = ST_OK;

    reload->db = job_session(job);
    if (reload->db == NULL)
        return ST_NOMEM;
    if (job->works || job->conf->sink_count > 0)
        status = job_run(job, reload->db);
    else if (!job->drain)
        wait_for_sinks(reload);
    outdated_clear(&reload->outdated);
    (void)outdated_write(&reload->outdated, reload->db);
    db_free(reload->db);
    reload->db = NULL;
    return status;
}

enum status reload_run(const struct job *first)
{
    struct job job = *first;
    struct worker_reload reload = {.job = &job};
    const struct queue_observer observer = {has_change, NULL, &reload};
    enum status status;

    job.observer = &observer;
    catch_up(&reload);
    do
        status = run_session(&reload);
    while (status == ST_OK && worker_reload_apply(&reload));
    worker_reload_release(&reload);
    return status;
}
