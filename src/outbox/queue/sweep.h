/* sweep.h: looks after the deliveries that no claim takes. Transactions and deadlines as in
 * sink_queue.h. */
#ifndef HOOKONCE_OUTBOX_SWEEP_H
#define HOOKONCE_OUTBOX_SWEEP_H

#include "outbox/dispatch.h"

/* Writes the reason for the hold into the due deliveries of paused and gone sinks. */
enum status sink_queue_explain_holds(struct db *db) MUST_CHECK;

/* Dead-letters the deliveries whose process died during their last attempt, and adds their number
 * to *dead. Examines the first most deliveries of each sink. */
enum status sink_queue_sweep(struct db *db, const struct outbox_policy *policy, int most,
                             int *dead) MUST_CHECK;

/* Unblocks deliveries whose predecessor is gone. Examines up to most aggregates, chosen at random.
 */
enum status sink_queue_unblock(struct db *db, int most) MUST_CHECK;

#endif
