/* outage.h: spares a destination that is down, and sends its backlog as soon as it is back. This
 * changes only when deliveries are due, so a failure here loses nothing.
 *
 * A destination is down once it has only failed for OUTAGE_PROBE_SECONDS. Its retries are then
 * postponed, except for a probe at that interval: the oldest delivery and, in case that is a bad
 * one, another. New messages still get their first attempt. The next success makes all of them due.
 * Transactions as in sink_queue.h; the functions set the deadline. */
#ifndef HOOKONCE_OUTBOX_OUTAGE_H
#define HOOKONCE_OUTBOX_OUTAGE_H

#include "outbox/attempt.h"
#include "outbox/dispatch.h"

#define OUTAGE_PROBE_SECONDS 40 /* so that a cron job finds a probe due every minute */

/* What a dispatcher knows of the destinations. Starts zeroed. */
struct outages {
    bool failing[1024];                 /* by a hash of the name: the destination may be failing */
    int64_t healthy_to[CONF_SINKS_MAX]; /* by sink: a clock_ms shortly after its latest success */
    bool may_have_ended;                /* a failing destination has succeeded since outage_take */
    bool warned;                        /* the log has reported a failure */
};

/* Learns from the rows of sink_queue_memory which destinations are failing. */
void outage_take(struct outages *outages, const struct db_rows *memory);

/* Takes note of the attempts of a list whose results have just been recorded. */
void outage_note(struct outages *outages, struct db *db, const struct conf *conf,
                 const struct outbox_policy *policy, const struct attempt *list);

/* Schedules a probe for each destination that is down and has
 * lost its own, for example because the delivery was skipped. */
void outage_sweep(struct outages *outages, struct db *db);

#endif
