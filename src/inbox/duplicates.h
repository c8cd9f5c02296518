/* duplicates.h: counts deliveries of events that have a receipt, outside the receive statement.
 * Never inserts a receipt or runs an effect. Sessions are as in receive.h. */
#ifndef HOOKONCE_DUPLICATES_H
#define HOOKONCE_DUPLICATES_H

#include "inbox/statement.h"
#include "postgres/db_arrays.h"

/* Counts those of up to DB_BATCH_MAX items that are plain duplicates, in one transaction, and marks
 * them as done. They need not be prepared. */
enum status duplicates_count_plain(struct db *db, int statement_ms,
                                   struct receive_item *const *items, int count) MUST_CHECK;

/* Appends an event that the receive statement left out. */
void duplicates_add(struct db_arrays *events, const struct receipt *receipt);

/* Counts those events that have a receipt, under their own id or their older one, and keeps
 * differing bodies. *rows has a row for each of them; it must be freed, and may be NULL. common:
 * what their receipts share. indexes: theirs in a list, as an SQL array; or NULL. must_write: the
 * delivery has committed nothing yet. */
enum status duplicates_commit(struct db *db, int statement_ms, const struct receipt *common,
                              struct db_arrays *events, const char *indexes, bool must_write,
                              struct db_rows **rows) MUST_CHECK;
enum { REDELIVERY_POSITION /* from 1 */, REDELIVERY_OTHER_BODY, REDELIVERY_WAITS };

#endif
