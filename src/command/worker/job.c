#include "job.h"

#include "cli/cmd.h"
#include "common/clock.h"
#include "conf/session.h"

#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

/* Returns the current configuration, because responders also spool for endpoints that were added
 * after the worker started. */
static const struct conf *current_conf(struct worker_spool *w)
{
    static const struct conf_lookup lookup = {.need = CONF_NO_SECRETS};
    const struct conf *last = w->reloaded != NULL ? w->reloaded : w->conf;
    char error[CONF_ERROR_MAX];
    struct conf *conf;

    if (!conf_changed(last))
        return last;
    if (conf_load(w->conf->source, &lookup, &conf, error) != ST_OK) {
        conf_free(conf);
        return last;
    }
    conf_free(w->reloaded);
    w->reloaded = conf;
    return conf;
}

static void replay(const struct queue *q)
{
    struct worker_spool *w = q->self;
    int left = clock_left(db_deadline(q->db));

    if (clock_left(w->replay.next) == 0) {
        const struct conf *conf = current_conf(w);

        if (conf_same_session(conf, w->conf)) /* else the files belong to another database */
            (void)spool_replay_step(&w->replay, conf, q->db);
        db_until(q->db, clock_ms() + left);
    }
}

static enum status replay_and_claim(const struct queue *q, int most, int *count)
{
    const struct worker_spool *w = q->self;

    replay(q);
    return w->receipts->claim(q, most, count);
}

static enum status replay_and_look(const struct queue *q, struct queue_outlook *outlook)
{
    struct worker_spool *w = q->self;
    enum status status;

    replay(q);
    status = w->receipts->look(q, outlook);
    if (w->replay.next < outlook->next_due && spool_replay_pending(current_conf(w)))
        outlook->next_due = w->replay.next;
    return status;
}

struct queue worker_spool_queue(struct worker_spool *w, const struct job *job, bool replays,
                                struct db *db)
{
    const struct conf *conf = job->conf;
    struct queue queue;

    *w = (struct worker_spool){.conf = conf, .policy = job->receipts};
    w->policy.keys.conf = conf;
    queue = worker_queue(&w->worker, &w->policy, db);
    if (!replays || conf == NULL || conf->spool.path == NULL)
        return queue;
    w->receipts = queue.kind;
    w->kind = *queue.kind;
    w->kind.look = replay_and_look;
    w->kind.claim = replay_and_claim;
    queue.kind = &w->kind;
    return queue;
}

bool job_can_dispatch(const struct conf *conf)
{
    return conf != NULL && conf->sink_count > 0 && conf_sink_error(conf) == NULL;
}

int job_idle_poll(const struct job *job)
{
    if (job->idle_poll_ms >= 0)
        return job->idle_poll_ms;
    return job->conf != NULL ? job->conf->idle_poll_ms : 0;
}

struct db *job_session(const struct job *job)
{
    struct db *db = conf_session(job->conf, job->url);

    if (db != NULL)
        db_set_name(db, job->works ? "hookonce worker" : "hookonce dispatch");
    return db;
}

/* Opens the lock anew for each process: flock belongs to the open file, not to the process. */
static int own_lock(int fd)
{
    char path[64];

    snprintf(path, sizeof(path), "/proc/self/fd/%d", fd);
    return fd < 0 ? -1 : open(path, O_RDWR | O_CLOEXEC);
}

static enum status run_queue(const struct job *job, struct queue queue, int64_t until_ms)
{
    struct queue_heartbeat heartbeat = {.running = true};
    enum status status;

    queue.heartbeat = &heartbeat;
    /* With an idle poll interval, each process must wake up for the retries that it knows of. */
    queue.turn_fd = job_idle_poll(job) == 0 ? own_lock(job->lock_fd) : -1;
    queue.wake_fd = job->wake_fd;
    queue.processes = job->processes;
    queue.drain = job->drain;
    queue.idle_poll_ms = job_idle_poll(job);
    queue.until_ms = until_ms;
    queue.observer = job->observer;
    status = queue_run(&queue);
    if (status != ST_OK)
        (void)cmd_db_fail(queue.db, status);
    if (queue.turn_fd >= 0)
        close(queue.turn_fd);
    return status;
}

static enum status work_receipts(const struct job *job, struct db *db, int64_t until_ms)
{
    struct worker_spool worker;
    struct queue queue = worker_spool_queue(&worker, job, !job->drain, db);
    enum status status;

    status = run_queue(job, queue, until_ms);
    conf_free(worker.reloaded);
    return status;
}

enum status job_send_messages(const struct job *job, struct db *db)
{
    struct sink_pool *pool = sink_pool_new();
    struct dispatcher *dispatcher = dispatch_new(&job->messages, job->conf, pool, db);
    enum status status =
        dispatcher == NULL ? ST_NOMEM : run_queue(job, dispatch_queue(dispatcher), job->until_ms);

    dispatch_free(dispatcher);
    sink_pool_free(pool);
    return status;
}

static enum status replay_and_work(const struct job *job, struct db *db, int64_t until_ms)
{
    if (job->replays_all && job->conf != NULL)
        spool_replay_all(job->conf, db, clock_half(until_ms));
    return work_receipts(job, db, until_ms);
}

enum status job_run(const struct job *job, struct db *db)
{
    /* a backlog of receipts must not keep messages waiting */
    bool shared = job->works && job->dispatches && job->until_ms != INT64_MAX;
    enum status status = ST_OK;

    if (job->works)
        status = replay_and_work(job, db, shared ? clock_half(job->until_ms) : job->until_ms);
    if (status == ST_OK && job->dispatches)
        status = job_send_messages(job, db);
    if (status == ST_OK && shared) /* uses the time that sending has left */
        status = replay_and_work(job, db, job->until_ms);
    return status;
}
