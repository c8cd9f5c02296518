/* hookonce worker and hookonce dispatch: their options, processes and configuration reloads. */
#include "cli/as_user.h"
#include "cli/cmd.h"
#include "cli/supervise.h"
#include "common/clock.h"
#include "common/log.h"
#include "common/stop.h"
#include "job.h"
#include "postgres/wake.h"
#include "sites.h"

#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* A running worker or dispatcher follows changes of its configuration and of its secret files. A
 * file may be read while it is being written, so a change is used only once it is valid and has
 * stayed the same for half a second. A source is the configuration, or the value of --database. It
 * owns the configurations that it loads. */
struct reload_source {
    struct conf *used; /* NULL: the job has its first one */
    struct conf *next; /* loaded since; NULL: none */
    enum status status;
    char error[CONF_ERROR_MAX];
    bool checked, accepted; /* whether next has been validated, and is usable */
};

struct worker_reload {
    struct job *job;
    struct queue_observer observer;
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
    return true;
}

static bool same_sink_names(const struct conf *a, const struct conf *b)
{
    int same = 0;

    for (int i = 0; i < a->sink_count; i++) {
        for (int n = 0; n < b->sink_count; n++)
            same += strcmp(a->sinks[i].name, b->sinks[n].name) == 0;
    }
    return same == a->sink_count && same == b->sink_count;
}

/* Returns why the job cannot switch to s->next; NULL if it can. Removing a sink drops its
 * deliveries, so a change to the set of sinks needs a restart, unless the database session changes
 * too. */
static const char *reload_obstacle(const struct job *job, const struct reload_source *s)
{
    if (s->status != ST_OK)
        return s->error;
    if (!job->dispatches)
        return NULL;
    if (conf_sink_error(s->next) != NULL)
        return conf_sink_error(s->next);
    if (s->next->sink_count == 0 ||
        conf_has_sink(s->next, SINK_STDOUT) != conf_has_sink(job->conf, SINK_STDOUT) ||
        (!same_sink_names(s->next, job->conf) && conf_same_session(s->next, job->conf)))
        return "sinks were added or removed: restart the dispatcher to use it";
    return NULL;
}

static void check_conf(struct reload_source *s, const struct job *job)
{
    const char *why;

    if (is_outdated(s, job->conf)) {
        s->status = conf_load(job->conf->source, &lookup, &s->next, s->error);
    } else if (s->next != NULL && !s->checked) {
        why = reload_obstacle(job, s);
        if (why != NULL)
            log_say("keeping the previous configuration: %s", why);
        s->checked = true;
        s->accepted = why == NULL;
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
}

static bool has_change(void *self)
{
    struct worker_reload *r = self;

    if (!r->conf.accepted && !r->url.accepted && clock_left(r->next_check) == 0) {
        check_conf(&r->conf, r->job);
        check_url(&r->url, r->job->url_source);
        r->next_check = clock_ms() + CHECK_MS;
    }
    return r->conf.accepted || r->url.accepted;
}

/* Makes the job's queues stop when there is a change to apply. A drain is never reloaded. */
static void worker_reload_init(struct worker_reload *reload, struct job *job)
{
    *reload = (struct worker_reload){.job = job, .observer = {has_change, NULL, reload}};
    if (!job->drain)
        job->observer = &reload->observer;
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

#define SITES_HELP "If --config names a directory, its sites take turns, 4 at a time unless --jobs."

enum { JOBS, DRAIN, MAX_TIME, IDLE_POLL, BATCH, LEASE, MAX_ATTEMPTS, TIMEOUT };
static const struct cmd_option worker_options[] = {
    [JOBS] = {"jobs", "N", "number of parallel processes", CMD_NUMBER, "1", 1, SUPERVISE_JOBS_MAX},
    [DRAIN] = {"drain", NULL, "process due events and messages, then exit (for cron)"},
    [MAX_TIME] = {"max-time", "TIME", "start no new work after TIME (default: no limit)", CMD_TIME},
    [IDLE_POLL] = {"idle-poll", "TIME", "when idle, disconnect and back off to this interval",
                   CMD_TIME},
    [BATCH] = {"batch", "N", "new events claimed per batch", CMD_NUMBER, "16", 1, CLAIM_BATCH_MAX},
    [LEASE] = {"lease", "TIME", "how long a worker holds a claimed event", CMD_TIME, "2m"},
    [MAX_ATTEMPTS] = {"max-attempts", "N", "attempts before dead-lettering", CMD_NUMBER, "10", 1,
                      1000},
    [TIMEOUT] = {"timeout", "TIME", "timeout per event, less than --lease", CMD_TIME, "30s"},
    {0},
};
static const struct cmd_option dispatch_options[] = {
    [JOBS] = {"jobs", "N", "number of parallel processes", CMD_NUMBER, "1", 1, SUPERVISE_JOBS_MAX},
    [DRAIN] = {"drain", NULL, "send due messages, then exit (for cron)"},
    [MAX_TIME] = {"max-time", "TIME", "start no new work after TIME (default: no limit)", CMD_TIME},
    [IDLE_POLL] = {"idle-poll", "TIME", "when idle, disconnect and back off to this interval",
                   CMD_TIME},
    [BATCH] = {"batch", "N", "messages claimed per batch and sink", CMD_NUMBER, "64", 1,
               CLAIM_BATCH_MAX},
    [LEASE] = {"lease", "TIME", "how long a claimed message is held", CMD_TIME, "250s"},
    [MAX_ATTEMPTS] = {"max-attempts", "N", "attempts before dead-lettering", CMD_NUMBER, "100", 1,
                      1000},
    {0},
};

/* Runs until the job ends, with a new session whenever the credentials change. */
static enum status run_job(void *self, int number UNUSED)
{
    struct job job = *(const struct job *)self;
    struct worker_reload reload;
    enum status status;

    worker_reload_init(&reload, &job);
    do {
        struct db *db = job_session(&job);

        status = db == NULL ? ST_NOMEM : job_run(&job, db);
        db_free(db);
    } while (status == ST_OK && worker_reload_apply(&reload));
    worker_reload_release(&reload);
    return status;
}

/* Reads the policy for the command's queue. A worker with --drain sends messages by
 * the default policy. */
static enum status read_policy(const struct command *c, struct job *job)
{
    const int64_t *n = c->number;
    int lease = (int)(n[LEASE] / 1000);

    if (job->works && (lease < 1 || n[TIMEOUT] < 1 || n[TIMEOUT] >= n[LEASE]))
        return cmd_fail(ST_USAGE, "--lease must be at least 1s and longer than --timeout");
    if (lease < 1)
        return cmd_fail(ST_USAGE, "--lease must be at least 1s");
    if (n[IDLE_POLL] > CONF_IDLE_POLL_MAX_MS)
        return cmd_fail(ST_USAGE, "--idle-poll must be at most 24h");
    job->receipts = claim_policy_default;
    job->messages = outbox_policy_default;
    if (job->works) {
        job->receipts.max_attempts = (int)n[MAX_ATTEMPTS];
        job->receipts.lease_seconds = lease;
        job->receipts.batch = (int)n[BATCH];
        job->receipts.limits.statement_ms = (int)n[TIMEOUT];
    } else {
        job->messages.max_attempts = (int)n[MAX_ATTEMPTS];
        job->messages.lease_seconds = lease;
        job->messages.batch = (int)n[BATCH];
    }
    job->drain = c->value[DRAIN] != NULL;
    job->replays_all = job->drain;
    job->idle_poll_ms = c->value[IDLE_POLL] != NULL ? (int)n[IDLE_POLL] : -1;
    job->lock_fd = job->wake_fd = -1;
    job->until_ms = c->value[MAX_TIME] != NULL ? clock_ms() + n[MAX_TIME] : INT64_MAX;
    return ST_OK;
}

static enum status run_jobs(struct job *job, int64_t jobs)
{
    const struct supervisor all = {.jobs = (int)jobs,
                                   .run = run_job,
                                   .self = job,
                                   .restart = !job->drain && job->until_ms == INT64_MAX};
    /* Idle processes share a lock so that only one polls. With an idle poll interval they do not:
     * each must wake up for the retries that it knows of. */
    FILE *lock = jobs > 1 && !job->drain && job_idle_poll(job) == 0 ? tmpfile() : NULL;
    enum status status;

    if (lock != NULL)
        job->lock_fd = fileno(lock);
    if (!job->drain)
        job->wake_fd = wake_open();
    job->processes = (int)jobs;
    stop_install();
    status = jobs == 1 ? run_job(job, 0) : supervise(&all);
    if (lock != NULL)
        fclose(lock);
    if (job->wake_fd >= 0)
        close(job->wake_fd);
    return status;
}

/* Runs worker or dispatch; the job says which. */
static enum status start_job(const struct command *c, struct job *job)
{
    int64_t jobs = c->number[JOBS];
    enum status status = read_policy(c, job);

    job->conf = c->conf;
    job->url = c->url;
    job->url_source = c->url_source;
    if (job->until_ms != INT64_MAX) /* a sink's rate is waited for as long as --max-time allows */
        job->messages.patience_ms = INT32_MAX;
    if (status == ST_OK && job->dispatches && job->conf->sink_count == 0)
        status = cmd_fail(ST_CONF, "%s has no sink: add a section [sink NAME]", job->conf->source);
    if (job->dispatches && conf_sink_error(job->conf) != NULL)
        status = ST_CONF; /* cmd_conf has said why */
    if (job->works && job->drain && job_can_dispatch(job->conf))
        job->dispatches = true;
    if (status == ST_OK && job->dispatches && jobs > 1 && conf_has_sink(job->conf, SINK_STDOUT))
        status =
            cmd_fail(ST_USAGE, "a sink of type stdout needs --jobs 1, to avoid interleaved output");
    return status == ST_OK ? run_jobs(job, jobs) : status;
}

static enum status start_sites(struct command *c)
{
    struct job job = {.works = c->cmd == &cmd_worker, .dispatches = c->cmd == &cmd_dispatch};
    int jobs = c->value[JOBS] != NULL ? (int)c->number[JOBS] : SITES_JOBS;
    enum status status = read_policy(c, &job);

    return status == ST_OK ? worker_sites_run(&job, c->directory, jobs) : status;
}

/* Restarts the program as the configuration's user, unless the spool belongs to root. */
static void drop_root(const struct conf *conf)
{
    struct stat st;

    if (conf != NULL && conf->spool.path != NULL &&
        (lstat(conf->spool.path, &st) != 0 || st.st_uid != 0))
        as_user_again();
}

static enum status worker_run(struct command *c)
{
    struct job job = {.works = true};

    drop_root(c->conf);
    return start_job(c, &job);
}

static enum status dispatch_run(struct command *c)
{
    struct job job = {.dispatches = true};

    return start_job(c, &job);
}

const struct cmd cmd_worker = {
    .name = "worker",
    .summary = "process queued events (modes async and auto)",
    .text = "Runs until stopped, or with --drain until nothing is due. On SIGTERM, finishes\n"
            "the current event first. Workers can run concurrently on several hosts.\n" SITES_HELP,
    .options = worker_options,
    .needs = CMD_URL,
    .run = worker_run,
    .run_sites = start_sites,
};

const struct cmd cmd_dispatch = {
    .name = "dispatch",
    .summary = "send outbox messages to the sinks",
    .text = "Sends each message to every matching [sink NAME], in order within its\n"
            "aggregate. Runs until stopped, or with --drain until nothing is due.\n" SITES_HELP,
    .options = dispatch_options,
    .needs = CMD_CONF | CMD_URL,
    .run = dispatch_run,
    .run_sites = start_sites,
};
