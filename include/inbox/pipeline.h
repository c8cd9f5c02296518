/* pipeline.h: sends several receive statements in one round trip, for batches, lists and workers.
 * Whatever is not committed here is received alone (receive.h), so one event's failure counts
 * against no other. Sessions are as in receive.h. */
#ifndef HOOKONCE_PIPELINE_H
#define HOOKONCE_PIPELINE_H

#include "inbox/statement.h"

/* Returns the first statement, from number `from` on, in which items[i] fits beside the items
 * before it. All must be prepared. */
int pipeline_first_fit(struct receive_item *const *items, int i, int from);

/* Runs up to DB_BATCH_MAX prepared items in their order. Neighbours with the same statement number
 * run as one list. Each statement is a transaction, unless shares_commit makes them all one.
 * Stops at the first failure and returns it. *committed counts the items before the failed
 * transaction, whose progress has been set. */
enum status pipeline_commit(struct db *db, const struct db_limits *limits,
                            struct receive_item *const *items, int count, bool shares_commit,
                            int *committed);

/* A receipt's key, and the event's index among the caller's events. */
struct event_key {
    const char *id, *endpoint;
    int index;
};

/* Sorts keys into the order in which every transaction locks receipts. Equal keys keep theirs. */
void pipeline_sort_keys(struct event_key *keys, int count);

/* Returns the daemons for which a committed event has left work, for wake_send. */
int pipeline_work_for(const struct event_progress *event, enum action action);

/* Returns the id of the object that the event's handler probably locks, or "". Events that share a
 * transaction are sorted by it. */
const char *pipeline_object(const struct event *event);

#endif
