/* dispatch.h: sends outbox messages to the sinks, as a queue for queue.h. Each sink has its own
 * leases, attempts and order, so a slow, failing or paused sink does not hold up the others. A sink
 * gets the messages of an aggregate one at a time, in order. A message is published when every sink
 * that takes it has it, and waits while no sink takes it. */
#ifndef HOOKONCE_DISPATCH_H
#define HOOKONCE_DISPATCH_H

#include "conf/conf.h"
#include "outbox/sink_pool.h"
#include "postgres/db.h"
#include "postgres/queue.h"

struct outbox_policy {
    int max_attempts;    /* for a sink without its own: see outbox_max_attempts */
    int lease_seconds;   /* renewed while an attempt runs */
    int batch;           /* most messages per sink in one claim */
    int grace_ms;        /* at shutdown, how long to retry recording a result */
    int timeout_max_ms;  /* sinks with a longer timeout are left to other dispatchers; 0: none */
    bool skips_commands; /* so are the sinks of type exec */
    int patience_ms;     /* a drain waits out a sink's pacing if each pause is at most this long */
    int poll_ms;         /* while attempts are running, the pause between two polls for more work */
};
extern const struct outbox_policy outbox_policy_default;

/* Returns after how many attempts a delivery to the sink is dead-lettered. */
int outbox_max_attempts(const struct outbox_policy *policy,
                        const struct conf_sink *sink) MUST_CHECK;

/* The arguments must outlive the dispatcher. Returns NULL without memory, or if pool is NULL. */
struct dispatcher *dispatch_new(const struct outbox_policy *policy, const struct conf *conf,
                                struct sink_pool *pool, struct db *db) MUST_CHECK;
/* Gives a new dispatcher the attempts of one whose loop has ended, and frees that one. Both must
 * have the same pool and inbox. The attempts go on with the configuration that they began with. */
void dispatch_inherit(struct dispatcher *d, struct dispatcher *previous);
/* Returns whether d, which may be NULL, has an attempt that began with conf (NULL: with any). */
bool dispatch_uses(const struct dispatcher *d, const struct conf *conf) MUST_CHECK;
/* After a drain with the time limit until_ms, adds what it has achieved to *progress. Retries that
 * fail do not advance a backlog. */
void dispatch_add_progress(const struct dispatcher *d, int64_t until_ms,
                           struct queue_progress *progress);
/* NULL is legal. */
void dispatch_free(struct dispatcher *d);
SCOPED_POINTER(dispatcher, dispatch_free);

/* Returns the queue, set to run until nothing is due. A role that lacks privileges claims nothing:
 * the queue fails with ST_DB_SCHEMA, and logs a request to run db/roles.sql. */
struct queue dispatch_queue(struct dispatcher *d);

#endif
