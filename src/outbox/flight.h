/* flight.h: the attempts that a dispatcher holds leases for: claims them, runs them in the sink
 * pool, renews their leases, and records their results in batches. A result that cannot be recorded
 * is kept and tried again, so that a database outage causes no duplicate. */
#ifndef HOOKONCE_OUTBOX_FLIGHT_H
#define HOOKONCE_OUTBOX_FLIGHT_H

#include "lane.h"
#include "outbox/dispatch.h"
#include "sink_cursor.h"

struct flight {
    const struct conf *conf;
    const struct outbox_policy *policy;
    struct sink_pool *pool;
    struct db *db;
    struct lane lanes[CONF_SINKS_MAX]; /* as in conf->sinks */
    struct sink_cursor cursors[CONF_SINKS_MAX];
    struct attempt *attempts; /* oldest first */
    bool unrecorded;          /* the last flight_record left results */
};

/* Claims up to batch messages for each sink that has room, and starts them. *starved is set if a
 * sink is left without work, *again if another claim may find more. */
enum status flight_claim(struct flight *f, int batch, bool *starved, bool *again) MUST_CHECK;
/* Returns whether flight_claim would ask the database. */
bool flight_has_room(const struct flight *f);
/* Returns whether all that is left are results that could not be recorded. */
bool flight_is_stalled(const struct flight *f);
/* Runs the attempts until it is time to record results, or until the clock_ms until. From close_at
 * on, and after a request to stop, no further one is started. */
void flight_run(struct flight *f, int64_t until, int64_t close_at);
/* Records results and renews leases, if there are any to; connects if need be. */
enum status flight_record(struct flight *f) MUST_CHECK;
/* Waits for the running attempts, and records all results: it keeps trying while their leases last,
 * but only briefly after the clock_ms until or a request to stop. Leaves no attempt. */
void flight_finish(struct flight *f, int64_t until);

#endif
