/* sweep.h: looks after the deliveries that no claim takes. Transactions and deadlines as in
 * sink_queue.h. */
#ifndef HOOKONCE_OUTBOX_SWEEP_H
#define HOOKONCE_OUTBOX_SWEEP_H

#include "outbox/dispatch.h"

/* Dead-letters the deliveries to conf's sinks that have no attempt left; *dead counts them. */
enum status sink_queue_sweep(struct db *db, const struct outbox_policy *policy,
                             const struct conf *conf, int *dead) MUST_CHECK;

#endif
