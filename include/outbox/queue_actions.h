/* queue_actions.h: an operator's changes to the sinks' queues. Each function works in the caller's
 * transaction. ids: an array of message ids, which the caller has locked with queue_lock. sink: the
 * only sink to be affected, or NULL for all.
 *
 * A retry or a skip also resolves the messages' reviews, and lets the messages' own destinations be
 * tried again if they are gone or throttled. Paused ones stay paused. */
#ifndef HOOKONCE_OUTBOX_QUEUE_ACTIONS_H
#define HOOKONCE_OUTBOX_QUEUE_ACTIONS_H

#include "conf/conf.h"
#include "postgres/db.h"

enum status queue_lock(struct db *db, const char *ids);

/* Writes the sinks' present rules for latest, under which forwards are resent, into a buffer that
 * the caller releases in any case. conf may be NULL: each forward then keeps the rule under which
 * it was first queued. ST_NOMEM. */
enum status queue_rules(const struct conf *conf, struct buf *out);

/* Returns whether a resend of these ids, which may be NULL, overrules latest. An operator must have
 * typed or chosen them: piped ids are the result of a query. */
bool queue_ids_overrule(const char *ids, bool piped);

/* How finished forwards are resent. */
struct queue_resend {
    const char *rules; /* from queue_rules */
    bool overrules;    /* no event stored by now supersedes them */
    bool replays;      /* a delivered one gets a new key, so that it is applied again */
};

/* Makes unfinished deliveries due in their old places, with a fresh count of attempts, and resends
 * finished messages. */
enum status queue_retry(struct db *db, const char *ids, const char *sink,
                        const struct queue_resend *resend);
/* Resends delivered forwards with the same keys, for a dispatcher. Unlike an operator's retry, it
 * resolves no review, and lifts no hold. rules: from queue_rules. */
enum status queue_resend_delivered(struct db *db, const char *ids, const char *rules);
/* Discards deliveries. A dispatcher then unblocks those that wait for them. */
enum status queue_skip(struct db *db, const char *ids, const char *sink);

enum { QUEUE_MOVE_NAMES = 10 }; /* the most events that a column below names */
/* The columns of a plan to move forwards to the front. */
enum {
    QUEUE_MOVE_IDS,           /* an array of all forwards that move; null: none */
    QUEUE_MOVE_EVENTS,        /* an array of their events' keys, as in admin/selection.h */
    QUEUE_MOVE_EARLIER,       /* how many of those events move only because they are related */
    QUEUE_MOVE_EARLIER_NAMES, /* the ids of the first ones */
    QUEUE_MOVE_DELAYED,       /* how many events lose the rest of their delay */
    QUEUE_MOVE_FIRST,         /* how many of the given events are at the front already */
    QUEUE_MOVE_BLOCKERS,      /* the ids of failed events for which they still wait; null: none */
};
/* Plans to move the untried ones among these forwards, and the earlier ones that are related to
 * them. Needs no lock, and no transaction may be open. The caller frees the one row. */
enum status queue_plan_move(struct db *db, const char *ids, struct db_rows **plan);
/* Moves those of a plan's forwards that are still untried. They need no queue_lock, and no hold is
 * lifted. This keeps claims waiting, so commit soon. The caller frees *moved, whose one value is an
 * array of their ids, or null. */
enum status queue_move(struct db *db, const char *ids, struct db_rows **moved);

/* Ends the backoff of the deliveries to a destination, SINK or SINK/TENANT. Locks them itself. */
enum status queue_make_due(struct db *db, const char *destination);

#endif
