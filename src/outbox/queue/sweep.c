#include "sweep.h"

#include "common/random.h"
#include "outbox/queue/sweep.sql.h"
#include "outbox/sink_state.h"
#include "sink_queue.h"

enum status sink_queue_explain_holds(struct db *db, const struct conf *conf)
{
    struct sink_holds holds = {0};
    enum status status = sink_holds_load(db, &holds);

    for (int i = 0, noted = 0; status == ST_OK && i < holds.count; i++) {
        const struct sink_hold hold = sink_holds_at(&holds, i);
        const struct conf_sink *sink = conf_sink(conf, hold.name);
        char why[SINK_HOLD_TEXT_MAX];

        sink_hold_text(&hold, sink != NULL && sink->forwarded != NULL, why);
        if (hold.state != SINK_THROTTLED)
            status = sink_queue_count(
                db, SQL(sink_queue_explain, .destination = TEXT(hold.name), .reason = TEXT(why)),
                &noted);
    }
    sink_holds_release(&holds);
    return status;
}

/* Not prepared: the planner must know the limit to see that hookonce_queue_retried covers it. */
enum status sink_queue_sweep(struct db *db, const struct outbox_policy *policy, int *dead)
{
    static const struct db_limits limits = {
        .statement_ms = 25000, .lock_ms = 2000, .by_index = true};
    int64_t count = 0;
    enum status status = db_begin(db, &limits);

    if (status == ST_OK)
        status = db_end(
            db,
            db_count(db, SQL(sink_queue_sweep, .max_attempts = INT(policy->max_attempts)), &count));
    *dead = status == ST_OK ? (int)count : 0;
    return status;
}

enum status sink_queue_unblock(struct db *db, bool thorough)
{
    return sink_queue_query(db,
                            SQL(sink_queue_unblock, .start = INT((int64_t)random_bits()),
                                .most = INT(thorough ? 100000 : 32)),
                            NULL);
}
