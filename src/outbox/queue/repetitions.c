#include "repetitions.h"

#include "conf/preset.h"
#include "outbox/queue/repetitions.sql.h"
#include "outbox/queue_actions.h"
#include "sink_queue.h"

/* Returns the type whose repetitions a sink gets; NULL: none. Only a URL can be the route that the
 * provider would have called. */
static const char *repeated_type(const struct conf_sink *sink)
{
    if (sink->type != SINK_HTTP || sink->forwarded == NULL || sink->forwarded->preset == NULL)
        return NULL;
    return sink->forwarded->preset->repeats_until_settled;
}

static enum status lock_and_resend(struct db *db, const struct conf_sink *sink, const char *rules)
{
    SCOPED(db_rows) *rows = NULL;

    TRY(db_query(db,
                 SQL(repetitions_lock, .sink = TEXT(sink->name),
                     .provider = TEXT(sink->forwarded->preset->name),
                     .event_type = TEXT(repeated_type(sink))),
                 &rows));
    if (db_value(rows, 0, DB_ONLY_COLUMN) != NULL)
        TRY(queue_resend_delivered(db, db_value(rows, 0, DB_ONLY_COLUMN), rules));
    return ST_OK;
}

static enum status resend_to(struct db *db, const struct conf *conf, const struct conf_sink *sink)
{
    struct db_limits limits = sink_queue_limits;
    SCOPED(buf) rules = {0};

    limits.fixed_plan = false; /* the resend can fire a site's triggers */
    TRY(queue_rules(conf, &rules));
    TRY(db_begin(db, &limits));
    return db_end(db, lock_and_resend(db, sink, rules.data));
}

enum status repetitions_resend(struct db *db, const struct conf *conf)
{
    for (int i = 0; i < conf->sink_count; i++) {
        if (repeated_type(&conf->sinks[i]) != NULL)
            TRY(resend_to(db, conf, &conf->sinks[i]));
    }
    return ST_OK;
}
