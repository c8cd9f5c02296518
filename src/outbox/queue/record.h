/* record.h: stores the results of attempts. A result is recorded under its lease's token, so a
 * dispatcher that has lost the lease changes no delivery. If a skip has ended the lease, the
 * message still gets the result. Transactions and deadlines as in
 * sink_queue.h. */
#ifndef HOOKONCE_OUTBOX_RECORD_H
#define HOOKONCE_OUTBOX_RECORD_H

#include "outbox/attempt.h"
#include "outbox/dispatch.h"

/* Records the attempts of a list that await it (attempt_awaits_record), by their verdicts. Sets
 * each one's a->record, which stays RECORD_PENDING if another transaction has locked the message.
 *
 * A result that cannot be recorded affects no other. If the database refuses it, its delivery gets
 * that error instead; if it times out, it stays pending. Fails only if the database as a whole
 * does. */
enum status sink_queue_record(struct db *db, const struct outbox_policy *policy,
                              struct attempt *list);

/* Throttles an attempt's destination, or marks it as gone, as attempt_hold_seconds says. */
enum status sink_queue_hold(struct db *db, const struct attempt *a);

/* Dead-letters the deliveries to conf's sinks that have no attempt left; *dead counts them. */
enum status sink_queue_sweep(struct db *db, const struct outbox_policy *policy,
                             const struct conf *conf, int *dead);

#endif
