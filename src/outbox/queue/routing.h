/* routing.h: puts messages into the queues of the sinks that take them, and keeps the queues in
 * step with the configuration. Transactions and deadlines as in sink_queue.h. */
#ifndef HOOKONCE_OUTBOX_ROUTING_H
#define HOOKONCE_OUTBOX_ROUTING_H

#include "conf/conf.h"
#include "postgres/db.h"
#include "postgres/rescan.h"

#define ROUTING_BATCH 500

/* Starts zeroed. */
struct routing_cursor {
    int64_t newest; /* the highest id of the last batch */
    struct rescan rescan;
};

/* Returns the value for outbox.routing, never 0: a hash of what conf_sink_takes depends on. */
int64_t routing_hash(const struct conf *conf);
/* Routes up to ROUTING_BATCH new messages, oldest first; *count says how many. forwards: as for
 * sink_queue_claim. */
enum status routing_next(struct db *db, const struct conf *conf, const char *forwards,
                         struct routing_cursor *cursor, int *count);
#define ADMISSION_BATCH 250
/* Gives up to ADMISSION_BATCH new deliveries their place in the order, and as many aggregates that
 * have lost their head a new one. *count says how many were decided. orders: from
 * rekey_list_orders. If some of those sinks have stale forwards, it decides nothing, and appends
 * their names to stale, separated by spaces. */
enum status routing_admit(struct db *db, const char *orders, int *count, struct buf *stale);
/* Keeps the messages that have waited over a day for their routing from the sinks that no
 * dispatcher has had before. Must succeed before routing_next and sink_state_store_routes. */
enum status routing_exclude_new_sinks(struct db *db, const struct conf *conf);
/* Has unsent messages routed again, and adds them to *count, if they were routed under other sinks
 * or filters. That withholds deliveries, but removes none, and adds some to the last day's
 * messages. */
enum status routing_refresh(struct db *db, const struct conf *conf, int *count);
/* Makes the last day's messages due that no sink took, if conf has a sink for them. */
enum status routing_adopt(struct db *db, const struct conf *conf);

#endif
