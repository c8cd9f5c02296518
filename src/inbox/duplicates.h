/* duplicates.h: counts requests of events that have a receipt (redelivery.sql). Never inserts a
 * receipt or runs an effect. Sessions are as in receive.h. */
#ifndef HOOKONCE_DUPLICATES_H
#define HOOKONCE_DUPLICATES_H

#include "inbox/statement.h"

/* Counts those of up to DB_BATCH_MAX items that are plain duplicates, in one transaction, and marks
 * them as stored. They need not be prepared. */
enum status duplicates_count_plain(struct db *db, int statement_ms,
                                   struct receive_item *const *items, int count);

/* Appends an event that the receive statement left out. n: its position in its list, from 1. */
void duplicates_add(struct db_arrays *events, const struct receipt *receipt, int n);

/* Counts those events that have a receipt, under their own id or their older one, and keeps
 * differing bodies. Marks each of them as stored in results, which has an entry for each position.
 * common: what their receipts share. must_write: the request has committed nothing yet. */
enum status duplicates_commit(struct db *db, int statement_ms, const struct receipt *common,
                              struct db_arrays *events, bool must_write,
                              struct event_progress *results);

#endif
