/* forward_rules.h: tells the SQL function hookonce_forward (db/schema.sql) which sinks an
 * endpoint forwards to. The endpoint must be free of configuration errors. */
#ifndef HOOKONCE_FORWARD_RULES_H
#define HOOKONCE_FORWARD_RULES_H

#include "conf/conf.h"
#include "postgres/db.h"

/* Appends the argument sinks of hookonce_forward(provider, endpoint, event_ids, sinks), for a
 * statement that forwards many receipts. only: one of the endpoint's sinks; NULL: all. */
void forward_rules(const struct conf_endpoint *endpoint, const struct conf_sink *only,
                   struct buf *out);

/* Appends a digest of each pattern in the sink's filter, as {"types":[N,...],"when":[N,...]}. A
 * receipt keeps this for each sink that has a filter, which shows later whether it has changed. */
void forward_filter_digests(const struct conf_sink *sink, struct buf *out);

/* Creates the missing forwards of a stored receipt, as db_query runs a statement, and counts them.
 * Filters apply; a purged or erased receipt gets none. */
enum status forward_create(struct db *db, const struct conf_endpoint *endpoint,
                           const char *event_id, int64_t *count);

#endif
