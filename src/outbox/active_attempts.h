/* active_attempts.h: the attempts that a dispatcher holds leases for. Claims them, runs them in the
 * sink pool, renews their leases, and records their results in batches. A result that cannot be
 * recorded is kept and tried again, so that a database outage causes no duplicate. */
#ifndef HOOKONCE_OUTBOX_ACTIVE_ATTEMPTS_H
#define HOOKONCE_OUTBOX_ACTIVE_ATTEMPTS_H

#include "outbox/dispatch.h"
#include "outbox/forward/sdk_notes.h"
#include "outbox/queue/claim.h"
#include "outbox/sink/scheduler.h"

struct active_attempts {
    const struct conf *conf;
    const struct outbox_policy *policy;
    struct sink_pool *pool;
    struct db *db;
    struct buf forwards;                              /* as for sink_queue_claim */
    struct sink_scheduler schedulers[CONF_SINKS_MAX]; /* indexed like conf->sinks */
    struct sink_claim claims[CONF_SINKS_MAX];
    struct sdk_notes notes[CONF_SINKS_MAX];
    int64_t next_recall;  /* clock_ms from which notes are read again */
    struct attempt *list; /* oldest first */
    int rerouting;   /* not 0 while an edit is applied to the queues: only forwards are claimed */
    bool owes_probe; /* a failure or a claim calls for a probe */
    bool succeeded;  /* a delivery has succeeded */
    bool advanced;   /* that, or a delivery has had its first attempt */
    bool unrecorded; /* the last active_attempts_record left some results unrecorded */
    bool may_have_successors; /* a result may have made deliveries due; the caller resets this */
    int64_t close_at; /* clock_ms from which claimed attempts are returned instead of started */
};

/* Claims up to batch messages for each sink that has room, and starts them. *starved is set if a
 * sink is left without work. */
enum status active_attempts_claim(struct active_attempts *active, int batch, bool *starved);
/* Starts the probes that are due (queue/recovery.h). They take no slot of their sink. */
void active_attempts_probe(struct active_attempts *active);
/* Returns whether active_attempts_claim would query the database. */
bool active_attempts_have_room(struct active_attempts *active);
/* Returns the next clock_ms at which a sink may get room without any result, or else latest. */
int64_t active_attempts_next_change(const struct active_attempts *active, int64_t latest);
/* Returns whether nothing is left but results that could not be recorded. */
bool active_attempts_are_stalled(const struct active_attempts *active);
/* Runs the attempts until there are results to record or room to claim, but not past the
 * clock_ms until. Starts no further attempt after close_at or a request to stop. */
void active_attempts_run(struct active_attempts *active, int64_t until);
/* Starts claimed attempts in place of those that have ended, without waiting. Between two steps at
 * the database, this keeps the receivers busy. */
void active_attempts_refill(struct active_attempts *active);
/* Records the results and renews the leases that are due. Connects if necessary. */
enum status active_attempts_record(struct active_attempts *active);
/* Waits for the running attempts and records all results. Retries the recording while the leases
 * last; after until (clock_ms) or a request to stop, only for the policy's grace_ms. No attempt is
 * left on return, unless another dispatcher continues them: then it waits for nothing. */
void active_attempts_finish(struct active_attempts *active, int64_t until, bool continued);
/* Tells the schedulers how many inherited attempts are running. */
void active_attempts_count_inherited(struct active_attempts *active);

#endif
