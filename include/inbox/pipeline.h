/* pipeline.h: sends the receive statements of several events in one round trip, for batches, lists
 * and workers. Whatever is not committed here is received alone (receive.h), so one event's failure
 * counts against no other. Sessions are as in receive.h. */
#ifndef HOOKONCE_PIPELINE_H
#define HOOKONCE_PIPELINE_H

#include "inbox/statement.h"
#include "postgres/db_arrays.h"

/* Runs up to DB_BATCH_MAX prepared items in their order, in one round trip. The first `shared` of
 * them share a transaction, in which neighbours also share a statement where they can; each other
 * item has its own transaction. Stops at the first failure and returns it. *committed counts the
 * items before the failed transaction, whose results have been read. */
enum status pipeline_commit(struct db *db, const struct db_limits *limits,
                            struct receive_item *const *items, int count, int shared,
                            int *committed) MUST_CHECK;

/* Wakes the daemons for which committed receive statements have left work (wake.h). rows holds
 * the statements' results. The functions of this file call it themselves. */
void pipeline_wake(struct db *db, struct db_rows *const *rows, int count);

/* Returns the id of the object that the event's handler probably locks, or "". Events that share a
 * transaction are sorted by it. */
const char *pipeline_object(const struct event *event);

/* The parameters of a statement for several events. A zeroed struct is empty. */
struct item_arrays {
    bool is_list; /* for pipeline_commit_list: the events share one request context */
    struct db_arrays events, effects, states;
    struct statement_needs needs;
    struct db_params params;
};

/* Appends a copy of a prepared item. A lack of memory is reported when the arrays are used. */
void item_arrays_add(struct item_arrays *arrays, const struct receive_item *item);
void item_arrays_release(struct item_arrays *arrays);

/* Commits a list of any length in one statement, within the session's deadline. None of its items
 * may have ACTION_APPLY. common: what their receipts share. After ST_OK, *rows must be freed. */
enum status pipeline_commit_list(struct db *db, const struct receipt *common,
                                 struct item_arrays *list, struct db_rows **rows) MUST_CHECK;

#endif
