/* retry.h: what an earlier failure means for the next attempt at a stored receipt. A retry repeats
 * the step that failed, or parks the event again: it never hands a handler an event that was parked
 * as unreadable, and never ignores an event on which a handler has failed. No transaction is open
 * before or after a call. */
#ifndef HOOKONCE_WORKER_RETRY_H
#define HOOKONCE_WORKER_RETRY_H

#include "conf/conf.h"
#include "inbox/receipt.h"
#include "provider/unreadable.h"

/* Where to find an endpoint's keys, for a step that calls the provider. */
struct retry_keys {
    const struct conf *conf; /* NULL: the event is parked again */
    bool loaded;             /* conf has all secrets; otherwise its file is read again with them */
};

/* Sets *step, and the receipt's had_handler and was_left_to_route. Unless the step is the
 * handler's, sets event->unreadable, so that no handler gets it. event is the receipt's. */
enum status retry_recall(struct db *db, const struct db_limits *limits, struct receipt *receipt,
                         struct event *event, enum failed_step *step);

/* Returns whether retry_repeat can repeat the step. It needs the event's payload. */
static inline bool retry_calls_provider(enum failed_step step)
{
    return step == STEP_FETCH || step == STEP_CONFIRM;
}

/* Repeats the call to the provider. *replaced: the receipt is finished, because another one has
 * its object. Otherwise the caller applies the receipt: event->unreadable is NULL after a success,
 * and may point into why after a failure. */
enum status retry_repeat(struct db *db, const struct db_limits *limits,
                         const struct retry_keys *keys, const struct receipt *receipt,
                         struct event *event, struct park *why, bool *replaced);

#endif
