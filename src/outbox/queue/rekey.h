/* rekey.h: makes the forwards that are already queued obey the order that is configured now.
 *
 * A queued forward records the order under which it got its key. It is stale if its sink has
 * another order now: the key was set, changed or removed, a responder still has the older
 * configuration, or an operator has retried or resent it. A claim takes nothing from a sink that
 * has a stale forward, and the dispatcher rekeys those in batches.
 * - A forward whose key changes joins its new aggregate in the order of arrival, or leaves its
 *   line. It no longer comes under latest, so the change supersedes nothing.
 * - A dead letter whose key would change loses its key, and is stale again once it is retried.
 * - A forward that is being sent gets a new key only after its attempt, so the sink waits for that.
 * - Dispatchers whose configurations differ would keep undoing each other's work. So the sink's
 *   order is changed only by one that has started since the last change, or after a minute.
 * Transactions and deadlines as in sink_queue.h. */
#ifndef HOOKONCE_OUTBOX_REKEY_H
#define HOOKONCE_OUTBOX_REKEY_H

#include "conf/conf.h"
#include "postgres/db.h"

/* Returns the value of hookonce_queue.keyed_by that a forward's deliveries must have; NULL for a
 * sink that is no forward, or whose configuration has an error. */
const char *rekey_order_of(const struct conf_sink *sink) MUST_CHECK;
/* Writes {sink: that value} for all sinks that have one. The caller releases out. ST_NOMEM. */
enum status rekey_list_orders(const struct conf *conf, struct buf *out);

/* Rekeys up to ADMISSION_BATCH stale forwards of a sink, and adds their number to *count.
 * began: the clock_ms at which the dispatcher got its configuration. */
enum status rekey_next(struct db *db, const struct conf_sink *sink, int64_t began, int *count);

#endif
