/* job.h: the work of hookonce worker or dispatch in one process. */
#ifndef HOOKONCE_COMMAND_WORKER_JOB_H
#define HOOKONCE_COMMAND_WORKER_JOB_H

#include "outbox/dispatch.h"
#include "spool/spool_replay.h"
#include "worker/claim.h"
#include "worker/worker.h"

struct job {
    const struct conf *conf; /* NULL with --database alone */
    /* The same file with every secret that this process can read; may be NULL. See reload.h. */
    const struct conf *whole_conf;
    const char *url;
    const struct conf *url_source;
    struct claim_policy receipts;
    struct outbox_policy messages;
    bool works;      /* processes receipts */
    bool dispatches; /* sends messages */
    bool drain;
    bool replays_all; /* tries each spooled file first */
    int64_t until_ms;
    int64_t extension_ms; /* the period of worker/overtime.h; 0: the job ends at until_ms */
    int idle_poll_ms;     /* -1: as configured */
    int lock_fd;
    int wake_fd;                           /* of wake_open; -1: none */
    int processes;                         /* that share the two */
    const struct queue_observer *observer; /* may be NULL */
    /* Whether any of the processes has reloaded, in shared memory; NULL: none is ever replaced. */
    _Atomic bool *reloaded;

    struct db *db;
    struct sink_pool *pool;        /* NULL until messages are sent */
    struct dispatcher *dispatcher; /* of the latest loop; likewise */
};

/* Returns the longest pause of an idle process in milliseconds; 0: none is set. */
int job_idle_poll(const struct job *job);
/* Returns a session that is not connected yet; NULL without memory. */
struct db *job_session(const struct job *job) MUST_CHECK;

/* Run the job's queues, or only that of its messages, as queue_run does. Database errors are
 * reported. */
enum status job_run(struct job *job);
enum status job_send_messages(struct job *job);
/* Makes the queue of messages for one loop, which takes over the attempts of the previous one. */
enum status job_message_queue(struct job *job, struct queue *queue);
/* Returns whether attempts are in flight: during a loop, or after one that a reload has ended. */
bool job_is_sending(const struct job *job) MUST_CHECK;
/* Completes such attempts, and frees the dispatcher and the pool. */
void job_finish(struct job *job);

/* A queue of receipts that also replays the spool between claims. */
struct worker_spool {
    struct worker worker; /* must be first: the queue's self points to both structs */
    struct claim_policy policy;
    const struct queue_kind *receipts;
    struct queue_kind kind;
    const struct conf *conf;
    struct spool_replay replay;
};

/* Returns the queue; w must outlive it. Unless replays is set and the job's configuration has a
 * spool, nothing is replayed. */
struct queue worker_spool_queue(struct worker_spool *w, const struct job *job, bool replays);

#endif
