/* sink_queue.h: the statements on the sinks' queues (db/018_queues.sql). A claim leases a delivery,
 * and its outcome is recorded under the lease's token, so a dispatcher that has lost the lease
 * changes nothing. Each function commits before it returns. The caller sets the deadline. */
#ifndef HOOKONCE_OUTBOX_SINK_QUEUE_H
#define HOOKONCE_OUTBOX_SINK_QUEUE_H

#include "attempt.h"
#include "outbox/dispatch.h"
#include "sink_cursor.h"

#define SINK_QUEUE_MS 10000 /* the deadline for one step */

/* Runs a statement with the plan that its author meant, whatever the statistics say. */
enum status sink_queue_query(struct db *db, const char *sql, const struct db_params *params,
                             struct db_rows **rows) MUST_CHECK;
/* The same for a statement whose first value is a count, which is added to *count. */
enum status sink_queue_count(struct db *db, const char *sql, const struct db_params *params,
                             int *count) MUST_CHECK;

/* Changes nothing. ST_DB_SCHEMA: the role may not use the queues. */
enum status sink_queue_check_privileges(struct db *db) MUST_CHECK;

/* Claims up to wanted[i] deliveries for each sink of conf that is not held. A row whose CLAIM_ROW
 * is NULL means that more may be due. */
enum status sink_queue_claim(struct db *db, const struct outbox_policy *policy,
                             const struct conf *conf, const int *wanted,
                             const struct sink_cursor *cursors, struct db_rows **rows) MUST_CHECK;

/* Records the attempts of a list that have ended or were returned and, with renew, extends the
 * leases of running ones. Sets their member record, which stays pending if the message is locked.
 */
enum status sink_queue_record(struct db *db, const struct outbox_policy *policy,
                              struct attempt *list, bool renew) MUST_CHECK;

/* Throttles an attempt's sink, or marks it as gone, if the result asks for that. */
enum status sink_queue_hold(struct db *db, const struct attempt *a) MUST_CHECK;

/* Notes in the due deliveries of paused and gone sinks why they wait. */
enum status sink_queue_explain_holds(struct db *db) MUST_CHECK;

/* Dead-letters the deliveries whose process died during their last attempt; *dead counts them. */
enum status sink_queue_sweep(struct db *db, const struct outbox_policy *policy,
                             int *dead) MUST_CHECK;

#endif
