/* worker.h: the queue (queue.h) of receipts whose effect is still to come (claim.h). */
#ifndef HOOKONCE_WORKER_H
#define HOOKONCE_WORKER_H

#include "postgres/db.h"
#include "postgres/queue.h"
#include "worker/claim.h"

#define WORKER_TYPE_SLOTS 251

struct worker {
    const struct claim_policy *policy;
    struct due_list due;
    int64_t claim_ms; /* the last claim's duration: at least a round trip and a commit */
    bool slow[WORKER_TYPE_SLOTS]; /* by hash of the event type: its function's last run */
    struct claims claims;         /* claimed receipts */
    int tried;                    /* claims before this index were tried together */
    bool done[CLAIM_BATCH_MAX];   /* which of those are finished; the rest is worked one by one */
};

/* Returns a queue of receipts over the session db; the queue ends when nothing is due. worker must
 * outlive the queue. */
struct queue worker_queue(struct worker *worker, const struct claim_policy *policy, struct db *db);

#endif
