/* queue_actions.h: an operator's changes to the sinks' queues. Each function works in the caller's
 * transaction. ids: an array of message ids, which the caller has locked with queue_lock. sink: the
 * only sink to be affected, or NULL for all.
 *
 * A retry or a skip also resolves the messages' reviews, and lets the messages' own destinations be
 * tried again if they are gone or throttled. Paused ones stay paused. */
#ifndef HOOKONCE_OUTBOX_QUEUE_ACTIONS_H
#define HOOKONCE_OUTBOX_QUEUE_ACTIONS_H

#include "postgres/db.h"

enum status queue_lock(struct db *db, const char *ids) MUST_CHECK;

/* Makes unfinished deliveries due, with a fresh count of attempts, and resends finished messages.
 * A forward keeps its key. */
enum status queue_retry(struct db *db, const char *ids, const char *sink) MUST_CHECK;
/* The same, but a forward that was delivered gets a new key, so that it is applied again. */
enum status queue_replay(struct db *db, const char *ids) MUST_CHECK;
/* Discards deliveries, and unblocks those that wait for them. */
enum status queue_skip(struct db *db, const char *ids, const char *sink) MUST_CHECK;

/* Ends the backoff of the deliveries to a destination, SINK or SINK/TENANT. Locks them itself. */
enum status queue_make_due(struct db *db, const char *destination) MUST_CHECK;

#endif
