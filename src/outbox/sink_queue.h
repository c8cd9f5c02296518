/* sink_queue.h: the statements on the sinks' queues (db/018_queues.sql). A claim leases a delivery,
 * and its outcome is recorded under the lease's token, so a dispatcher that has lost the lease
 * changes nothing. Each function commits before it returns. The caller sets the deadline. */
#ifndef HOOKONCE_OUTBOX_SINK_QUEUE_H
#define HOOKONCE_OUTBOX_SINK_QUEUE_H

#include "attempt.h"
#include "outbox/dispatch.h"
#include "postgres/rescan.h"
#include "sink_scheduler.h"

#define SINK_QUEUE_MS 10000 /* the time limit of one step at the database */

/* Where the next claim starts in a tier of a sink's queue; postgres/rescan.h says why. The order
 * within an aggregate does not depend on it. Zeroed, the claim starts at the beginning. */
struct sink_cursor {
    bool partial;   /* the claim starts after the position */
    bool caught_up; /* the last claim got less than it wanted: only recent rows are read */
    int64_t due_us, message_id; /* the position: Unix microseconds, then the id */
    struct rescan rescan;
};

/* Call before a claim. Resets the cursor if a full scan is due. */
void sink_cursor_begin(struct sink_cursor *c);
/* Moves the cursor past a claimed delivery. */
void sink_cursor_pass(struct sink_cursor *c, int64_t due_us, int64_t message_id);
/* Call after a successful claim. began: the clock_ms at which the claim started. */
void sink_cursor_end(struct sink_cursor *c, int64_t began, bool caught_up);

/* Runs a statement with planner settings that force index scans, because the statistics of a queue
 * are always stale. The caller frees *rows. */
enum status sink_queue_query(struct db *db, const char *sql, const struct db_params *params,
                             struct db_rows **rows) MUST_CHECK;
/* The same after another statement, whose result is discarded, in one transaction. */
enum status sink_queue_query_after(struct db *db, const struct db_statement *first, const char *sql,
                                   const struct db_params *params,
                                   struct db_rows **rows) MUST_CHECK;
/* Like sink_queue_query, for a statement whose first value is a count, which is added to *count. */
enum status sink_queue_count(struct db *db, const char *sql, const struct db_params *params,
                             int *count) MUST_CHECK;

/* Changes nothing. ST_DB_SCHEMA: the role may not use the queues. */
enum status sink_queue_check_privileges(struct db *db) MUST_CHECK;

/* One sink's part of a claim. */
struct sink_claim {
    struct sink_demand demand;
    struct sink_cursor cursors[TIERS]; /* not moved if demand.newest is set */
};

/* Claims what claims[i] asks for, for each sink of conf that is not held. A row whose CLAIM_ROW is
 * NULL means that more may be due. */
enum status sink_queue_claim(struct db *db, const struct outbox_policy *policy,
                             const struct conf *conf, const struct sink_claim *claims,
                             struct db_rows **rows) MUST_CHECK;

/* Records the attempts of a list that have ended or were returned, and extends the leases of those
 * that are renewing. Sets each one's a->record, which stays RECORD_PENDING if another transaction
 * has locked the message. history: also add the failures to hookonce_attempts. */
enum status sink_queue_record(struct db *db, const struct outbox_policy *policy,
                              struct attempt *list, bool history) MUST_CHECK;

/* Throttles an attempt's destination, or marks it as gone, as attempt_hold_seconds says. */
enum status sink_queue_hold(struct db *db, const struct attempt *a) MUST_CHECK;

/* Writes the reason for the hold into the due deliveries of paused and gone sinks. */
enum status sink_queue_explain_holds(struct db *db) MUST_CHECK;

/* Dead-letters the deliveries whose process died during their last attempt; *dead counts them. */
enum status sink_queue_sweep(struct db *db, const struct outbox_policy *policy,
                             int *dead) MUST_CHECK;

#endif
