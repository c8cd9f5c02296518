#include "sdk_notes.h"

#include "common/clock.h"
#include "common/log.h"
#include "outbox/review_reasons.h"
#include "sink_queue.h"

#include <string.h>

extern const char sdk_notes_library_sql[], sdk_notes_no_rollback_sql[];

enum { STORE_EACH_MS = 5000 };

void sdk_notes_add(struct sdk_notes *notes, const struct attempt *a)
{
    char reported[SDK_REPORT_MAX];

    if (a->result.echo != ECHO_KEY || a->sink->type != SINK_HTTP)
        return;
    notes->latest = a->result.report;
    sdk_report_format(&notes->latest, reported);
    if (a->stored == STORED_NOTHING ||
        (a->stored == STORED_LIBRARY && strcmp(a->stored_library, reported) != 0))
        notes->changed = true;
    if (attempt_cannot_roll_back(a) && notes->no_rollback_row == 0)
        notes->no_rollback_row = a->row;
}

/* Hardly waits for a lock, because the dispatcher sends nothing meanwhile. */
static enum status run(struct db *db, const char *sql, const struct db_params *params)
{
    static const struct db_limits limits = {.statement_ms = 2000, .lock_ms = 50};
    struct db_rows *rows = NULL;
    enum status status;

    db_until(db, clock_ms() + SINK_QUEUE_MS);
    status = db_transaction(db, &limits, sql, params, &rows);
    db_rows_free(rows);
    return status;
}

static enum status store_library(struct sdk_notes *notes, struct db *db, const char *sink)
{
    struct db_params params = {0};
    char library[SDK_REPORT_MAX];
    enum status status;

    db_text(&params, sink);
    db_text(&params, sdk_report_format(&notes->latest, library));
    status = run(db, sdk_notes_library_sql, &params);
    notes->changed = status != ST_OK;
    return status;
}

static enum status open_review(struct sdk_notes *notes, struct db *db, const char *sink)
{
    struct db_params params = {0};
    enum status status;

    db_text(&params, sink);
    db_text(&params, REVIEW_NO_ROLLBACK);
    db_int(&params, notes->no_rollback_row);
    status = run(db, sdk_notes_no_rollback_sql, &params);
    if (status == ST_OK)
        notes->no_rollback_row = 0;
    return status;
}

void sdk_notes_store(struct sdk_notes *notes, struct db *db, const char *sink, bool last)
{
    enum status status = ST_OK;

    if ((!notes->changed && notes->no_rollback_row == 0) || !db_connected(db) ||
        (!last && clock_ms() < notes->next_store))
        return;
    if (notes->no_rollback_row != 0)
        status = open_review(notes, db, sink);
    if (status == ST_OK && notes->changed)
        status = store_library(notes, db, sink);
    if (status != ST_OK && !notes->warned)
        log_say("cannot record what the library of sink %s reports: %s: %s", sink,
                status_text(status), db_error(db));
    notes->warned = status != ST_OK;
    notes->next_store = clock_ms() + STORE_EACH_MS;
}
