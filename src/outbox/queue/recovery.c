#include "recovery.h"

#include "common/clock.h"
#include "common/log.h"
#include "outbox/queue/recovery.sql.h"
#include "sink_queue.h"

#include <stdio.h>
#include <string.h>

enum { PROBES_MAX = 100 }; /* at a time; among more destinations, they take turns */

static void report(const struct db *db, enum status status)
{
    if (status != ST_OK)
        log_say("cannot look for signs of recovery, so retries keep their backoff: %s: %s",
                status_text(status), db_error(db));
}

static void act_on_sign(struct db *db, const char *destination)
{
    int count = 0;

    report(db, sink_queue_repeat(db,
                                 SQL(recovery_bring_forward, .destination = TEXT(destination),
                                     .most = INT(SINK_QUEUE_BATCH),
                                     .long_backoff = INT(RECOVERY_LONG_BACKOFF)),
                                 &count));
    if (count > 0)
        log_say("%s may have recovered: %d retries are due now", destination, count);
}

void recovery_signs(struct db *db, const char *destinations)
{
    char destination[ATTEMPT_DESTINATION_MAX];

    for (const char *at = destinations; at != NULL && *at != '\0'; at += strspn(at, " ")) {
        size_t len = strcspn(at, " ");

        snprintf(destination, sizeof(destination), "%.*s", (int)len, at);
        act_on_sign(db, destination);
        at += len;
    }
}

struct attempt *recovery_probes(struct db *db, const struct conf *conf)
{
    enum { SINK, TENANT };
    struct attempt *list = NULL;
    struct db_rows *rows = NULL;
    struct buf sinks;

    buf_init(&sinks, INT32_MAX);
    for (int i = 0; i < conf->sink_count; i++) {
        if (conf->sinks[i].type == SINK_HTTP && conf_sink_is_usable(&conf->sinks[i]))
            buf_format(&sinks, "%s%s", sinks.len > 0 ? " " : "", conf->sinks[i].name);
    }
    db_until(db, clock_ms() + SINK_QUEUE_MS);
    if (sinks.len > 0 && !buf_failed(&sinks))
        report(db, sink_queue_query(db,
                                    SQL(recovery_take_probes, .sinks = TEXT(sinks.data),
                                        .most = INT(PROBES_MAX),
                                        .long_backoff = INT(RECOVERY_LONG_BACKOFF)),
                                    &rows));
    for (int row = 0; rows != NULL && row < db_rows_count(rows); row++)
        list = attempt_add_probe(list, conf_sink(conf, db_value(rows, row, SINK)),
                                 db_value(rows, row, TENANT));
    db_rows_free(rows);
    buf_release(&sinks);
    return list;
}

void recovery_note_probe(struct db *db, const struct attempt *probe)
{
    char destination[ATTEMPT_DESTINATION_MAX];
    int status = probe->result.status, changed = 0;

    attempt_destination(probe, destination);
    db_until(db, clock_ms() + SINK_QUEUE_MS);
    report(db, sink_queue_count(db,
                                SQL(recovery_store_probe, .sink = TEXT(destination),
                                    .route = INT(probe->sink->route), .status = INT(status)),
                                &changed));
    if (changed > 0 && status > 0 && status < 500)
        act_on_sign(db, destination);
}
