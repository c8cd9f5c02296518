#include "sweep.h"

#include "common/jsonbuild.h"
#include "outbox/queue/sweep.sql.h"
#include "sink_queue.h"

enum status sink_queue_sweep(struct db *db, const struct outbox_policy *policy,
                             const struct conf *conf, int *dead)
{
    struct buf limits;
    const struct jsonbuild root = jsonbuild_new_object(&limits);
    enum status status;

    *dead = 0;
    for (const struct conf_sink *s = conf->sinks; s < conf->sinks + conf->sink_count; s++) {
        if (s->wrong == NULL)
            jsonbuild_number(root, s->name, outbox_max_attempts(policy, s));
    }
    status = buf_status(&limits, ST_NOMEM);
    if (status == ST_OK)
        status = sink_queue_count(db, SQL(sink_queue_sweep, .limits = JSON(limits.data)), dead);
    buf_release(&limits);
    return status;
}
