/* default_order.h: limits how long a preset's order holds a line. An order that the user has
 * written has no such limit.
 *
 * A failed forward leaves its aggregate when another one is blocked behind it, and the provider
 * would have given it up. That is so if it is a dead letter, if it has waited for longer than the
 * provider retries, or if the route has rejected it with a 4xx that the provider does not retry.
 * - It loses only its key. It keeps its attempts and its backoff, and latest still supersedes it.
 * - An attempt that is due comes first, so a route that has been repaired gets its events in order.
 * - An operator's retry puts it back into its line, unless it comes under latest (actions.sql).
 * The rule reads only the queue's state, so it does not matter how a forward has got there.
 * Transactions and deadlines as in sink_queue.h. */
#ifndef HOOKONCE_OUTBOX_DEFAULT_ORDER_H
#define HOOKONCE_OUTBOX_DEFAULT_ORDER_H

#include "conf/conf.h"
#include "postgres/db.h"

/* Takes up to ADMISSION_BATCH such forwards of each sink out of their aggregates, and adds their
 * number to *count. The next admission gives those aggregates new heads. */
enum status default_order_unblock(struct db *db, const struct conf *conf, int *count);

#endif
