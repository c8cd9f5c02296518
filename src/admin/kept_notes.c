#include "admin/kept_notes.h"

#include "admin/erase.sql.h"
#include "admin/kept_notes.sql.h"
#include "admin/sql.h"
#include "inbox/copies.sql.h"
#include "outbox/forward/sdk_notes.sql.h"
#include "outbox/queue_actions.h"
#include "outbox/review_reasons.h"
#include "outbox/sink/route.sql.h"

static enum status apply_to_receipts(struct db *db, const char *notes)
{
    enum { PROVIDER, ENDPOINT, EVENT_ID, CONTEXT };
    SCOPED(db_rows) *rows = NULL;

    TRY(db_query(db, SQL(kept_finish_receipts, .notes = TEXT(notes)), NULL));
    TRY(db_query(db, SQL(kept_shared_digests, .notes = TEXT(notes)), &rows));
    for (int row = 0; row < db_rows_count(rows); row++)
        TRY(db_query(db,
                     SQL(copies_claim, .provider = TEXT(db_value(rows, row, PROVIDER)),
                         .endpoint = TEXT(db_value(rows, row, ENDPOINT)),
                         .event_id = TEXT(db_value(rows, row, EVENT_ID)),
                         .context = JSON(db_value(rows, row, CONTEXT))),
                     NULL));
    return ST_OK;
}

/* The planner cannot count the notes, and a nested loop over them would take quadratic time. */
static enum status store_results(struct db *db, const char *notes, bool with_forwards,
                                 struct db_rows **resends)
{
    TRY(db_script(db, "SET LOCAL enable_nestloop = off"));
    TRY(db_query(db, SQL(kept_forget_results, .notes = TEXT(notes)), NULL));
    TRY(db_query(
        db, SQL(kept_store_results, .notes = TEXT(notes), .with_forwards = BOOL(with_forwards)),
        resends));
    return db_script(db, "SET LOCAL enable_nestloop = DEFAULT");
}

static enum status apply_to_messages(struct db *db, const char *notes, bool with_forwards)
{
    enum { SINK, IDS };
    static const struct queue_resend resend = {.rules = ""};
    SCOPED(db_rows) *resends = NULL, *queued = NULL;

    TRY(store_results(db, notes, with_forwards, &resends));
    for (int row = 0; row < db_rows_count(resends); row++) {
        TRY(queue_lock(db, db_value(resends, row, IDS)));
        TRY(queue_retry(db, db_value(resends, row, IDS), db_value(resends, row, SINK), &resend));
    }
    TRY(db_query(db, kept_queued_messages_sql, NULL, &queued));

    const char *ids = db_value(queued, 0, DB_ONLY_COLUMN);

    if (ids == NULL)
        return ST_OK;
    TRY(queue_lock(db, ids));
    return db_query(db, SQL(kept_apply_results, .ids = TEXT(ids)), NULL);
}

/* Runs the statements with which a dispatcher stores the same facts. */
static enum status apply_to_route(struct db *db, const struct db_rows *rows, int row)
{
    enum { DESTINATION, ROUTE, NEW_ROUTE, CONFIRMS, LIBRARY, DEFERS, TEXT_DIGEST, NO_ROLLBACK };
    const struct db_arg sink = TEXT(db_value(rows, row, DESTINATION));
    const struct db_arg route = INT(db_number(rows, row, ROUTE));

    if (db_value(rows, row, NEW_ROUTE) != NULL)
        TRY(db_query(db,
                     SQL(route_store, .routes = JSON(db_value(rows, row, NEW_ROUTE)),
                         .reason = TEXT(REVIEW_NO_ROLLBACK),
                         .note = TEXT("its URL or command had changed before a restore")),
                     NULL));
    if (db_true(rows, row, CONFIRMS))
        TRY(db_query(db, SQL(sdk_notes_confirmed, .sink = sink, .route = route), NULL));
    if (db_value(rows, row, LIBRARY) != NULL)
        TRY(db_query(db,
                     SQL(sdk_notes_library, .sink = sink, .route = route,
                         .library = TEXT(db_value(rows, row, LIBRARY)),
                         .defers = BOOL(db_true(rows, row, DEFERS))),
                     NULL));
    if (db_value(rows, row, TEXT_DIGEST) != NULL)
        TRY(db_query(db,
                     SQL(sdk_notes_text, .sink = sink, .route = route,
                         .digest = INT(db_number(rows, row, TEXT_DIGEST))),
                     NULL));
    if (db_value(rows, row, NO_ROLLBACK) == NULL)
        return ST_OK;
    return db_query(db,
                    SQL(sdk_notes_no_rollback, .sink = sink, .route = route,
                        .reason = TEXT(REVIEW_NO_ROLLBACK),
                        .message = INT(db_number(rows, row, NO_ROLLBACK))),
                    NULL);
}

static enum status apply_to_routes(struct db *db, const char *notes)
{
    SCOPED(db_rows) *rows = NULL;

    TRY(db_query(db, SQL(kept_routes, .notes = TEXT(notes), .reason = TEXT(REVIEW_NO_ROLLBACK)),
                 &rows));
    for (int row = 0; row < db_rows_count(rows); row++)
        TRY(apply_to_route(db, rows, row));
    return ST_OK;
}

/* erase has left no forward of such an event unsent. It may have left a handler's message. */
static enum status repeat_erasures(struct db *db, const char *notes)
{
    enum { RECEIPTS, MESSAGES };
    SCOPED(db_rows) *keys = NULL;

    TRY(db_query(db, SQL(kept_erased_keys, .notes = TEXT(notes)), &keys));
    if (db_value(keys, 0, RECEIPTS) == NULL)
        return ST_OK;

    const struct db_params *messages =
        PARAMS(erase_rows, .keys = TEXT(db_value(keys, 0, MESSAGES)), .unprocessed = BOOL(false));

    TRY(db_script(db, "SET LOCAL hookonce.erasing = on; SET LOCAL hookonce.discarding = on"));
    TRY(sql_execute(
        db, erase_receipts_sql,
        PARAMS(erase_rows, .keys = TEXT(db_value(keys, 0, RECEIPTS)), .unprocessed = BOOL(true))));
    TRY(sql_execute(db, erase_mark_redacted_sql, messages));
    return sql_execute(db, erase_messages_sql, messages);
}

static enum status apply(struct db *db, const char *notes, bool with_forwards)
{
    TRY(db_script(db, "SET LOCAL jit = off"));
    TRY(apply_to_receipts(db, notes));
    TRY(apply_to_messages(db, notes, with_forwards));
    TRY(apply_to_routes(db, notes));
    return repeat_erasures(db, notes);
}

enum status kept_notes_apply(struct db *db, const char *notes, bool with_forwards)
{
    static const struct db_limits no_limits;

    TRY(db_begin(db, &no_limits));
    return db_end(db, apply(db, notes, with_forwards));
}
