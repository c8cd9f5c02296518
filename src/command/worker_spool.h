/* worker_spool.h: a worker's queue of receipts that also replays the spool between claims. */
#ifndef HOOKONCE_WORKER_SPOOL_H
#define HOOKONCE_WORKER_SPOOL_H

#include "spool/spool_replay.h"
#include "worker/worker.h"

struct worker_spool {
    struct worker worker; /* first: the queue's self points to both */
    const struct queue_kind *receipts;
    struct queue_kind kind;
    const struct conf *conf; /* the worker's own */
    struct conf *reloaded;   /* NULL until the file changes; the caller frees it */
    struct spool_replay replay;
};

/* Returns the queue; w must outlive it. conf NULL, or without a spool: nothing is replayed. */
struct queue worker_spool_queue(struct worker_spool *w, const struct claim_policy *policy,
                                const struct conf *conf, struct db *db);

/* Restarts root as the configuration's user if the spool is not root's own. */
void worker_spool_drop_root(const struct conf *conf);

#endif
