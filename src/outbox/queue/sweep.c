#include "sweep.h"

#include "outbox/queue/sweep.sql.h"
#include "sink_queue.h"

enum status sink_queue_sweep(struct db *db, const struct outbox_policy *policy, int *dead)
{
    *dead = 0;
    return sink_queue_count(db, SQL(sink_queue_sweep, .max_attempts = INT(policy->max_attempts)),
                            dead);
}
