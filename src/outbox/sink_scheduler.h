/* sink_scheduler.h: decides for one sink how many messages the dispatcher claims and starts, and
 * when. Adapts to the sink's last results, and talks to no database. */
#ifndef HOOKONCE_OUTBOX_SINK_SCHEDULER_H
#define HOOKONCE_OUTBOX_SINK_SCHEDULER_H

#include "attempt.h"

/* Starts zeroed, except for sink. */
struct sink_scheduler {
    const struct conf_sink *sink;
    int claimed, running; /* attempts in these states */
    int failures;         /* consecutive failed attempts */
    bool fast;            /* the last attempt succeeded quickly */
    bool responsive;      /* the last attempt neither throttled nor stopped the sink */
    int64_t busy_since;   /* clock_ms since which running is above 0 */
    int64_t next_claim;   /* clock_ms */
};

/* Returns how many messages to claim now, at most batch. */
int sink_scheduler_wants(const struct sink_scheduler *scheduler, int batch);
/* Starts a claimed attempt if the sink has room. Marks it ATTEMPT_RETURNED instead if it has waited
 * too long, or if closing is set. */
void sink_scheduler_offer(struct sink_scheduler *scheduler, struct attempt *a,
                          struct sink_pool *pool, bool closing);
/* Counts a running attempt as ended. */
void sink_scheduler_ended(struct sink_scheduler *scheduler, const struct attempt *a);
/* Returns how many milliseconds a result may wait for others, to be recorded with them. */
int sink_scheduler_linger_ms(const struct sink_scheduler *scheduler);
/* Notes that messages may have become due. */
void sink_scheduler_notify(struct sink_scheduler *scheduler);

#endif
