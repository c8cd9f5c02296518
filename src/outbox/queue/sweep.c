#include "sweep.h"

#include "common/random.h"
#include "outbox/queue/sweep.sql.h"
#include "sink_queue.h"

enum status sink_queue_park(struct db *db, const char *forwards, int *count)
{
    return sink_queue_count(
        db, SQL(sink_queue_park, .forwards = JSON(forwards), .most = INT(SINK_QUEUE_BATCH)), count);
}

enum status sink_queue_unpark(struct db *db, const char *forwards, int *count)
{
    return sink_queue_repeat(
        db, SQL(sink_queue_unpark, .forwards = JSON(forwards), .most = INT(SINK_QUEUE_BATCH)),
        count);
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
