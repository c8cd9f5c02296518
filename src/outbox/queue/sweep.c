#include "sweep.h"

#include "common/random.h"
#include "outbox/sink_state.h"
#include "sink_queue.h"

extern const char sink_queue_held_sql[], sink_queue_sweep_sql[], sink_queue_unblock_sql[];

enum status sink_queue_explain_holds(struct db *db, const struct conf *conf)
{
    struct sink_holds holds = {0};
    enum status status = sink_holds_load(db, &holds);

    for (int i = 0, noted = 0; status == ST_OK && i < holds.count; i++) {
        const struct sink_hold hold = sink_holds_at(&holds, i);
        const struct conf_sink *sink = conf_sink(conf, hold.name);
        struct db_params params = {0};
        char why[SINK_HOLD_TEXT_MAX];

        db_text(&params, hold.name);
        db_text(&params, sink_hold_text(&hold, sink != NULL && sink->forwarded != NULL, why));
        if (hold.state != SINK_THROTTLED)
            status = sink_queue_count(db, sink_queue_held_sql, &params, &noted);
    }
    sink_holds_release(&holds);
    return status;
}

/* Not prepared: the planner must know the limit to see that hookonce_queue_retried covers it. */
enum status sink_queue_sweep(struct db *db, const struct outbox_policy *policy, int *dead)
{
    static const struct db_limits limits = {
        .statement_ms = 25000, .lock_ms = 2000, .by_index = true};
    struct db_params params = {0};
    int64_t count = 0;
    enum status status = db_begin(db, &limits);

    db_int(&params, policy->max_attempts);
    if (status == ST_OK)
        status = db_end(db, db_count(db, sink_queue_sweep_sql, &params, &count));
    *dead = status == ST_OK ? (int)count : 0;
    return status;
}

enum status sink_queue_unblock(struct db *db, bool thorough)
{
    struct db_params params = {0};

    db_int(&params, (int64_t)random_bits());
    db_int(&params, thorough ? 100000 : 32);
    return sink_queue_query(db, sink_queue_unblock_sql, &params, NULL);
}
