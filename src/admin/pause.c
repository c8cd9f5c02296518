#include "admin/pause.h"

#include "admin/receipts.h"
#include "common/clock.h"
#include "inbox/pause_sql.h"

#include <string.h>

enum { POLL_MS = 50 };

static const char readable_sql[] =
    "SELECT has_table_privilege(to_regclass('hookonce_pauses'), 'SELECT')::int";

static const char list_sql[] =
    "SELECT endpoint, extract(epoch FROM date_trunc('second', paused_at))::bigint,\n"
    "       (SELECT count(*) FROM webhook_inbox\n"
    "         WHERE " PAUSE_HELD " AND " ENDPOINT_UNDER(
        "p.endpoint") "\n"
                      "           AND (endpoint = p.endpoint OR endpoint NOT IN (SELECT endpoint FROM hookonce_pauses))),\n"
                      "       paused_by, note, resuming\n"
                      "  FROM hookonce_pauses AS p ORDER BY endpoint";

enum status pauses_list(struct db *db, struct db_rows **rows)
{
    int64_t readable = 0;
    enum status status = db_count(db, readable_sql, NULL, &readable);

    *rows = NULL;
    return status == ST_OK && readable != 0 ? db_query(db, list_sql, NULL, rows) : status;
}

int pauses_find(const struct db_rows *rows, const char *endpoint)
{
    for (int row = 0; rows != NULL && row < db_rows_count(rows); row++) {
        if (strcmp(db_value(rows, row, PAUSED_ENDPOINT), endpoint) == 0)
            return row;
    }
    return -1;
}

static const char pause_sql[] =
    "WITH paused AS (\n"
    "  INSERT INTO hookonce_pauses AS p (endpoint, paused_by, note) VALUES ($1, $2, $3)\n"
    "  ON CONFLICT (endpoint) DO UPDATE SET resuming = false, paused_by = $2, note = $3\n"
    "   WHERE p.resuming\n"
    "  RETURNING 1)\n"
    "SELECT count(*) FROM paused";

static enum status commit_pause(struct db *db, const char *endpoint, struct actor *actor,
                                int64_t *changed)
{
    struct db_params params = {0};
    enum status status = audit_begin(db, actor, "paused");

    if (status != ST_OK)
        return status;
    db_text(&params, endpoint);
    db_text(&params, actor->name);
    db_text(&params, actor->note);
    return audit_end(db, actor, db_count(db, pause_sql, &params, changed), changed);
}

/* The trigger holds the queued receipts that this touches. It would also hold one that is claimed,
 * but that claim would be wasted. */
static const char hold_sql[] =
    "WITH touched AS (\n"
    "  UPDATE webhook_inbox SET available_at = available_at\n"
    "   WHERE ctid = ANY (ARRAY(\n"
    "           SELECT ctid FROM webhook_inbox\n"
    "            WHERE " ENDPOINT_UNDER(
        "$1") " AND processed_at IS NULL AND available_at < " PAUSE_HORIZON "\n"
              "            ORDER BY available_at LIMIT 2000 FOR NO KEY UPDATE SKIP LOCKED))\n"
              "  RETURNING processed_at, available_at)\n"
              "SELECT count(*) FROM touched WHERE " PAUSE_HELD;

static enum status hold_queued(struct db *db, const char *endpoint)
{
    struct db_params params = {0};
    enum status status = ST_OK;

    db_text(&params, endpoint);
    for (int64_t held = 1; status == ST_OK && held > 0;)
        status = db_count(db, hold_sql, &params, &held);
    return status;
}

/* A transaction that has not seen the pause holds one of these locks. Watching them blocks no
 * delivery, as requesting a conflicting lock would. */
#define WRITERS                                                                                    \
    "SELECT virtualtransaction FROM pg_locks\n"                                                    \
    " WHERE database = (SELECT oid FROM pg_database WHERE datname = current_database())\n"         \
    "   AND relation IN ('webhook_inbox'::regclass, 'hookonce_queue'::regclass)\n"                 \
    "   AND mode = 'RowExclusiveLock'"

static const char writers_sql[] = "SELECT ARRAY(" WRITERS ")";
static const char writing_sql[] =
    "SELECT count(*) FROM (" WRITERS ") AS w WHERE virtualtransaction = ANY ($1::text[])";
static const char sending_sql[] =
    "SELECT count(*) FROM hookonce_forwards\n"
    " WHERE " ENDPOINT_UNDER("$1") " AND finished_at IS NULL AND sending";

/* Polls a count until it is 0, or the time is over. */
static enum status await_none(struct db *db, const char *sql, const char *param, int64_t until,
                              bool *none)
{
    struct db_params params = {0};
    int64_t count = 0;
    enum status status;

    db_text(&params, param);
    while ((status = db_count(db, sql, &params, &count)) == ST_OK && count > 0 &&
           clock_left(until) > 0)
        clock_jitter(POLL_MS, 2 * POLL_MS, until);
    *none = status == ST_OK && count == 0;
    return status;
}

enum status pause_endpoint(struct db *db, const char *endpoint, struct actor *actor, int wait_ms,
                           struct pause_result *result)
{
    const int64_t until = clock_ms() + wait_ms;
    struct db_rows *writers = NULL;
    enum status status;

    *result = (struct pause_result){0};
    status = commit_pause(db, endpoint, actor, &result->changed);
    if (status == ST_OK)
        status = db_query(db, writers_sql, NULL, &writers);
    if (status == ST_OK)
        status = hold_queued(db, endpoint);
    if (status == ST_OK)
        status = await_none(db, writing_sql, db_value(writers, 0, 0), until, &result->settled);
    if (result->settled)
        status = await_none(db, sending_sql, endpoint, until, &result->settled);
    db_rows_free(writers);
    return status == ST_OK ? hold_queued(db, endpoint) : status; /* what those writers queued */
}
