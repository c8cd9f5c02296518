/* sink_queue.h: runs the dispatcher's statements on the sinks' queues. Each function in this
 * directory commits before it returns, except those of queue_actions.h. The caller sets the
 * deadline. */
#ifndef HOOKONCE_OUTBOX_SINK_QUEUE_H
#define HOOKONCE_OUTBOX_SINK_QUEUE_H

#include "postgres/db.h"

#define SINK_QUEUE_MS 10000 /* the time limit of one step at the database */

/* These force index scans, because the statistics of a queue are always stale. */
extern const struct db_limits sink_queue_limits;

/* Runs a few statements in one transaction with those limits. Unless rows is NULL, it gets the last
 * statement's result, which the caller frees. */
enum status sink_queue_batch(struct db *db, const struct db_statement *statements, int count,
                             struct db_rows **rows);
/* Runs one statement with only their time limits, so that it is planned as in any session. This is
 * for a statement that is rare or finds its rows by key, and can fire a site's triggers. */
enum status sink_queue_query(struct db *db, const char *sql, const struct db_params *params,
                             struct db_rows **rows);
/* Runs a statement that writes nothing that must last, with sink_queue_limits. */
enum status sink_queue_read(struct db *db, const char *sql, const struct db_params *params,
                            struct db_rows **rows);
/* Runs a statement with sink_queue_limits, and adds its first value to *count. */
enum status sink_queue_count(struct db *db, const char *sql, const struct db_params *params,
                             int *count);
/* Repeats such a statement while it counts SINK_QUEUE_BATCH rows. Sets the deadline each time. */
#define SINK_QUEUE_BATCH 1000
enum status sink_queue_repeat(struct db *db, const char *sql, const struct db_params *params,
                              int *count);

/* Changes nothing. ST_DB_SCHEMA: the role may not use the queues. */
enum status sink_queue_check_privileges(struct db *db);

#endif
