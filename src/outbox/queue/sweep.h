/* sweep.h: looks after the deliveries that no claim takes. Transactions and deadlines as in
 * sink_queue.h. */
#ifndef HOOKONCE_OUTBOX_SWEEP_H
#define HOOKONCE_OUTBOX_SWEEP_H

#include "outbox/dispatch.h"

/* Moves some due deliveries of stopped destinations out of the claims' way.
 * forwards: as for sink_queue_claim. Adds their number to *count. */
enum status sink_queue_park(struct db *db, const char *forwards, int *count) MUST_CHECK;
/* The reverse, for all destinations that are no longer stopped. Sets the deadline. */
enum status sink_queue_unpark(struct db *db, const char *forwards, int *count) MUST_CHECK;

/* Dead-letters the deliveries whose process died during their last attempt; *dead counts them. */
enum status sink_queue_sweep(struct db *db, const struct outbox_policy *policy,
                             int *dead) MUST_CHECK;

/* Unblocks deliveries whose predecessor is gone. Among many aggregates with blocked deliveries, it
 * examines only a random sample, unless thorough is set. */
enum status sink_queue_unblock(struct db *db, bool thorough) MUST_CHECK;

#endif
