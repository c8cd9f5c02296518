#include "sites.h"

#include "cli/cmd.h"
#include "common/clock.h"
#include "common/stop.h"
#include "common/trusted_path.h"
#include "postgres/wake.h"
#include "reload.h"

#include <poll.h>
#include <sys/stat.h>
#include <unistd.h>

enum {
    LINGER_MS = 5000,  /* how long to poll after work, to spare a busy site reconnects */
    CHECK_MS = 1000,   /* between two checks of the site's files */
    SETTLE_MS = 300,   /* a newer file may be half written */
    SLACK_MS = 120000, /* allowance for the steps around an event or message */
};

struct turn {
    struct job job;
    const struct site_turn *given;
    struct site_result *result;
    struct reload *reload;
    struct queue_observer observer;
    struct queue_heartbeat heartbeat;
    struct wake_pace pace;
    enum site_phase phase;
    bool woken; /* the last pause ended with a wake-up */
    bool outdated;
    int64_t next_check, worked_at; /* clock_ms */
};

/* Returns an upper bound for the time between two calls of the observer; 0: none. */
static int longest_step(const struct job *job)
{
    int64_t sink = 0, ms;

    for (int i = 0; i < job->conf->sink_count; i++) {
        if (job->conf->sinks[i].timeout_ms > sink)
            sink = job->conf->sinks[i].timeout_ms;
    }
    ms = SLACK_MS + sink + job->receipts.limits.statement_ms +
         job->messages.lease_seconds * INT64_C(1000);
    return ms < INT32_MAX ? (int)ms : 0;
}

static void enter(struct turn *t, enum site_phase phase)
{
    t->phase = phase;
    site_progress(phase, longest_step(&t->job));
}

/* After a change, the next turn starts afresh. But it cannot start while attempts are running, so a
 * turn that has some reloads the files itself, if they are still its user's. */
static bool must_reload(struct turn *t)
{
    char why[TRUSTED_PATH_WHY_MAX];

    return conf_changed(t->job.conf) &&
           (!job_is_sending(&t->job) || !trusted_path(t->given->path, geteuid(), why) ||
            reload_has_change(t->reload));
}

static bool continues(void *self)
{
    const struct turn *t = self;

    return reload_keeps_inbox(t->reload);
}

/* Returns whether the turn goes on with changed files. */
static bool reloaded(struct turn *t)
{
    if (!job_is_sending(&t->job) || !reload_apply(t->reload))
        return false;
    t->outdated = false;
    return true;
}

static bool is_outdated(void *self)
{
    struct turn *t = self;

    if (!t->outdated && clock_left(t->next_check) == 0) {
        t->outdated = must_reload(t);
        t->next_check = clock_ms() + CHECK_MS;
        enter(t, t->phase);
    }
    return t->outdated;
}

static void note_work(void *self)
{
    struct turn *t = self;

    if (!t->result->worked)
        db_set_prepare(t->job.db, t->job.conf->prepare);
    t->result->worked = true;
    t->worked_at = clock_ms();
    if (t->phase != SITE_WORKING)
        enter(t, SITE_WORKING);
}

static bool must_end(struct turn *t)
{
    return stop_requested() || clock_left(t->job.until_ms) == 0 || is_outdated(t);
}

static enum status drain_queues(struct turn *t)
{
    if (t->job.works && t->job.dispatches && t->given->number % 2 == 1)
        TRY(job_send_messages(&t->job));
    do
        TRY(job_run(&t->job));
    while (reloaded(t));
    return ST_OK;
}

/* Drains a site's queues. A turn may be cut short, so receipts and messages take turns at going
 * first. */
static enum status drain_site(struct turn *t)
{
    enum status status;

    t->job.replays_all = false;
    if (t->job.works && t->given->number == 0) {
        site_progress(SITE_CONNECTED, 0);
        spool_replay_all(t->job.conf, t->job.db, clock_half(t->job.until_ms), NULL);
        enter(t, SITE_CONNECTED);
    }
    status = drain_queues(t);
    t->result->more = must_end(t);
    return status;
}

/* Drains the queue once. If that ends the turn, sets *over and the time of the next poll. */
static enum status poll_queue(struct turn *t, struct queue queue, bool *over)
{
    int64_t worked_at = t->worked_at, next_due;
    enum status status;

    queue.frequent = true;
    queue.wake_fd = t->given->wake_fd;
    queue.heartbeat = &t->heartbeat;
    queue.observer = &t->observer;
    queue.until_ms = t->job.until_ms;
    *over = true;
    if (t->given->last) {
        queue_leave(&queue);
        return ST_OK;
    }
    (void)wake_take(queue.wake_fd);
    status = queue_drain(&queue, &next_due);
    if (status != ST_OK)
        return cmd_db_fail(t->job.db, status);
    /* lets the parent hear of the site's next work */
    t->result->moved |= wake_listen(queue.wake_fd, t->job.db, queue.kind->name);
    if (t->woken)
        wake_pace_count(&t->pace, t->worked_at != worked_at);
    t->result->more = false;
    if (must_end(t))
        t->result->more = t->phase == SITE_WORKING || t->outdated;
    else if (t->result->worked && clock_ms() - t->worked_at < LINGER_MS)
        *over = false;
    else if (clock_left(next_due) < t->result->next_ms)
        t->result->next_ms = clock_left(next_due);
    return ST_OK;
}

static void linger(struct turn *t)
{
    int pause = wake_pace_pause(&t->pace);

    if (t->phase != SITE_LINGERING)
        enter(t, SITE_LINGERING);
    if (pause > 0)
        stop_wait(-1, pause);
    t->woken = stop_wait(t->given->wake_fd, pause < QUEUE_POLL_MS ? QUEUE_POLL_MS - pause : 0);
}

static enum status poll_receipts(struct turn *t)
{
    struct worker_spool worker;
    struct queue queue = worker_spool_queue(&worker, &t->job, true);
    enum status status;

    for (bool over;; linger(t)) {
        if (!db_denied(t->job.db) && spool_replay_pending(t->job.conf))
            note_work(t);
        status = poll_queue(t, queue, &over);
        if (over)
            break;
    }
    return status;
}

static enum status poll_messages(struct turn *t)
{
    for (;;) {
        struct queue queue;
        bool over;

        TRY(job_message_queue(&t->job, &queue));
        TRY(poll_queue(t, queue, &over));
        if (reloaded(t))
            continue;
        if (over)
            return ST_OK;
        linger(t);
    }
}

static enum status connect_and_work(struct turn *t)
{
    enum status status;

    db_set_prepare(t->job.db,
                   false); /* until there is work: most turns end after a few statements */
    db_until(t->job.db, clock_ms() + SITE_CONNECT_MS);
    status = db_ready(t->job.db);
    if (status != ST_OK)
        return cmd_db_fail(t->job.db, status);
    stop_install();
    t->next_check = clock_ms() + CHECK_MS;
    if (!t->given->last)
        enter(t, SITE_CONNECTED);
    if (t->job.drain)
        return drain_site(t);
    return t->job.works ? poll_receipts(t) : poll_messages(t);
}

/* Decides whether messages are sent. After a failure a worker still processes events. */
static enum status choose_queues(struct job *job)
{
    if (job->works && !job->drain)
        return ST_OK;
    job->dispatches = conf_can_dispatch(job->conf) && !conf_has_sink(job->conf, SINK_STDOUT);
    if (conf_sink_error(job->conf) != NULL && !job->dispatches)
        return job->works ? ST_OK
                          : cmd_fail(ST_CONF, "no messages are sent: a destination is invalid");
    if (conf_sink_error(job->conf) != NULL && !job->works && job->drain)
        return cmd_fail(ST_CONF, "some messages are not sent: a destination is invalid");
    if (conf_has_sink(job->conf, SINK_STDOUT))
        return cmd_fail(ST_CONF, "no messages are sent: a sink of type stdout needs "
                                 "hookonce dispatch with this site's file");
    return ST_OK;
}

static enum status work_site(struct turn *t)
{
    enum status chosen = choose_queues(&t->job), status;
    int idle_ms = job_idle_poll(&t->job);

    t->result->next_ms = idle_ms > 0 ? idle_ms : t->given->idle_poll_ms;
    if (idle_ms > 0 && t->job.idle_poll_ms < 0) /* wakes together with the site's other processes */
        t->result->next_ms = clock_until_multiple(idle_ms);
    t->result->skipped = !t->job.works && !t->job.dispatches;
    if (t->result->skipped)
        return chosen;
    t->heartbeat = (struct queue_heartbeat){
        .running = true, .daemon_pid = (int)getppid(), .pause_ms = t->result->next_ms};
    t->reload = reload_new(&t->job);
    status = t->reload == NULL ? ST_NOMEM : connect_and_work(t);
    reload_free(t->reload);
    return status != ST_OK || t->result->more ? status : chosen;
}

static void wait_until_settled(const char *path)
{
    struct stat st;
    int64_t age_ms;

    if (stat(path, &st) != 0)
        return;
    age_ms = clock_wall_us() / 1000 - (st.st_ctim.tv_sec * 1000 + st.st_ctim.tv_nsec / 1000000);
    if (age_ms >= 0 && age_ms < SETTLE_MS)
        poll(NULL, 0, SETTLE_MS - (int)age_ms);
}

static enum status run_turn(void *job, const struct site_turn *given, struct site_result *result)
{
    struct turn t = {.job = *(const struct job *)job, .given = given, .result = result};
    SCOPED(conf) *conf = NULL;

    if (!t.job.drain)
        wait_until_settled(given->path);
    TRY(cmd_conf(given->path, CONF_SINKS_SECRETS, &conf));
    t.observer = (struct queue_observer){is_outdated, note_work, &t, continues};
    t.job.observer = &t.observer;
    t.job.conf = conf;
    return work_site(&t);
}

enum status worker_sites_run(const struct job *job, const char *directory, int jobs)
{
    struct job shared = *job;
    const struct site_plan plan = {.directory = directory,
                                   .jobs = jobs,
                                   .spare = SITES_SPARE,
                                   .repeat = !job->drain,
                                   .until_ms = job->until_ms,
                                   .start_ms = SITE_START_MS,
                                   .run = run_turn,
                                   .self = &shared};
    SCOPED(site_list) list = {0};

    TRY(sites_run(&plan, &list));
    /* cron mails any output */
    if (job->drain && (sites_worst(&list) != ST_OK || isatty(STDOUT_FILENO)))
        return sites_print_table(&list);
    return ST_OK;
}
