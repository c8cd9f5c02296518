#include "job.h"

#include "cli/cmd.h"
#include "common/clock.h"
#include "common/digest.h"
#include "common/log.h"
#include "common/slots.h"
#include "common/stop.h"
#include "conf/session.h"

#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

static void replay(const struct queue *q)
{
    struct worker_spool *w = q->self;
    int left = clock_left(db_deadline(q->db));

    if (clock_left(w->replay.next) == 0) {
        (void)spool_replay_step(&w->replay, w->conf, q->db);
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
    if (w->replay.next < outlook->next_due && spool_replay_pending(w->conf))
        outlook->next_due = w->replay.next;
    return status;
}

struct queue worker_spool_queue(struct worker_spool *w, const struct job *job, bool replays)
{
    const struct conf *conf = job->conf;
    struct queue queue;

    *w = (struct worker_spool){.conf = conf, .policy = job->receipts};
    claim_policy_configure(&w->policy, (struct retry_keys){conf, .loaded = false});
    queue = worker_queue(&w->worker, &w->policy, job->db);
    if (!replays || conf == NULL || conf->spool.path == NULL)
        return queue;
    w->receipts = queue.kind;
    w->kind = *queue.kind;
    w->kind.look = replay_and_look;
    w->kind.claim = replay_and_claim;
    queue.kind = &w->kind;
    return queue;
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

static enum status run_queue(const struct job *job, struct queue queue, bool drain,
                             int64_t until_ms)
{
    struct queue_heartbeat heartbeat = {.running = true};
    enum status status;

    queue.heartbeat = &heartbeat;
    /* With an idle poll interval, each process must wake up for the retries that it knows of. */
    queue.turn_fd = job_idle_poll(job) == 0 ? own_lock(job->lock_fd) : -1;
    queue.wake_fd = job->wake_fd;
    queue.processes = job->processes;
    queue.drain = drain;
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

/* Each loop has a new dispatcher. The pool keeps its connections to the sinks. */
enum status job_message_queue(struct job *job, struct queue *queue)
{
    struct dispatcher *d;

    if (job->pool == NULL)
        job->pool = sink_pool_new();
    d = dispatch_new(&job->messages, job->conf, job->pool, job->db);
    if (d == NULL)
        return ST_NOMEM;
    if (job->dispatcher != NULL)
        dispatch_inherit(d, job->dispatcher);
    job->dispatcher = d;
    *queue = dispatch_queue(d);
    return ST_OK;
}

bool job_is_sending(const struct job *job)
{
    return dispatch_uses(job->dispatcher, NULL);
}

enum status job_send_messages(struct job *job)
{
    struct queue queue;
    enum status status = job_message_queue(job, &queue);

    if (status != ST_OK)
        return status;
    return run_queue(job, queue, job->drain || !conf_can_dispatch(job->conf), job->until_ms);
}

/* Does nothing while attempts are running, because their leases must be renewed. */
static enum status replay_and_work(const struct job *job, int64_t until_ms)
{
    struct worker_spool worker;

    if (job_is_sending(job))
        return ST_OK;
    if (job->replays_all && job->conf != NULL)
        spool_replay_all(job->conf, job->db, clock_half(until_ms));
    return run_queue(job, worker_spool_queue(&worker, job, !job->drain), job->drain, until_ms);
}

static enum status run_queues(struct job *job)
{
    /* a backlog of receipts must not keep messages waiting */
    bool shared = job->works && job->dispatches && job->until_ms != INT64_MAX;
    enum status status = ST_OK;

    if (job->works)
        status = replay_and_work(job, shared ? clock_half(job->until_ms) : job->until_ms);
    if (status == ST_OK && (job->dispatches || job_is_sending(job)))
        status = job_send_messages(job);
    if (status == ST_OK && shared) /* uses the time that sending has left */
        status = replay_and_work(job, job->until_ms);
    return status;
}

static bool wants_more_time(const struct job *job)
{
    return job->extension_ms > 0 && job->dispatcher != NULL && !stop_requested() &&
           dispatch_was_cut_short(job->dispatcher, job->until_ms);
}

/* Only one process on this host gets the slot for an inbox, so the runs of a cron job cannot pile
 * up. */
static int take_overtime_slot(const struct job *job)
{
    const char *url = job->url != NULL ? job->url : job->conf->database;
    const char *schema = db_schema(job->db);
    int slot = slot_take_overtime(digest_quick(url) ^ digest_quick(schema != NULL ? schema : ""));

    if (slot == SLOT_ERROR)
        log_say(
            "--extend cannot create its lock file, so the backlog waits for the next run: check TMPDIR");
    return slot;
}

enum status job_run(struct job *job)
{
    enum status status = run_queues(job);
    int slot;

    if (status != ST_OK || !wants_more_time(job))
        return status;
    slot = take_overtime_slot(job);
    while (slot >= 0 && status == ST_OK && wants_more_time(job)) {
        job->until_ms = clock_ms() + job->extension_ms;
        status = run_queues(job);
    }
    slot_release(slot);
    return status;
}

void job_finish(struct job *job)
{
    struct queue queue;

    if (job_is_sending(job) && job_message_queue(job, &queue) == ST_OK)
        queue.kind->finish(&queue, false);
    dispatch_free(job->dispatcher);
    sink_pool_free(job->pool);
    job->dispatcher = NULL;
    job->pool = NULL;
}
