#include "rekey.h"

#include "common/clock.h"
#include "common/jsonbuild.h"
#include "outbox/queue/rekey.sql.h"
#include "routing.h"
#include "sink_queue.h"

const char *rekey_order_of(const struct conf_sink *sink)
{
    if (sink->forwarded == NULL || !conf_sink_is_usable(sink))
        return NULL;
    return sink->order != NULL ? sink->order : "";
}

enum status rekey_list_orders(const struct conf *conf, struct buf *out)
{
    const struct jsonbuild root = jsonbuild_new_object(out);

    for (const struct conf_sink *s = conf->sinks; s < conf->sinks + conf->sink_count; s++) {
        if (rekey_order_of(s) != NULL)
            jsonbuild_text(root, s->name, rekey_order_of(s));
    }
    return buf_status(out, ST_NOMEM);
}

enum status rekey_next(struct db *db, const struct conf_sink *sink, int64_t began, int *count)
{
    const char *order = rekey_order_of(sink);
    SCOPED(db_rows) *in_force = NULL;

    TRY(sink_queue_query(db,
                         SQL(rekey_set_order, .sink = TEXT(sink->name), .order = TEXT(order),
                             .running_ms = INT(clock_ms() - began)),
                         &in_force));
    if (!db_true(in_force, 0, DB_ONLY_COLUMN))
        return ST_OK;
    return sink_queue_count(db,
                            SQL(rekey_next, .sink = TEXT(sink->name), .order = TEXT(order),
                                .most = INT(ADMISSION_BATCH)),
                            count);
}
