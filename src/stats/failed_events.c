#include "stats/failed_events.h"

#include "common/clock.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define OVERFLOW_ID "hookonce.overflow"

enum { OPEN_MAX = 10000 /* rows of webhook_open_failures */ };

extern const char failed_event_add_sql[], failed_events_settle_sql[];

static const struct db_limits limits = {.lock_ms = 200};

void failed_events_append(struct failed_events *all, const struct failed_event *more)
{
    if (all->count == all->room) {
        int room = all->room * 2 + 1;
        struct failed_event *larger = realloc(all->of, (size_t)room * sizeof(*larger));

        if (larger == NULL)
            return;
        all->of = larger;
        all->room = room;
    }
    all->of[all->count++] = *more;
}

static bool merge_known(struct failed_events *all, const struct failed_event *more)
{
    for (int i = 0; i < all->count; i++) {
        struct failed_event *of = &all->of[i];

        if (strcmp(of->id, more->id) == 0 &&
            strcmp(of->response.endpoint, more->response.endpoint) == 0) {
            response_count_merge(&of->response, &more->response);
            return true;
        }
    }
    return false;
}

void failed_events_overflow(struct failed_events *all, const struct failed_event *more)
{
    struct failed_event rest = *more;

    rest.response.endpoint[strcspn(rest.response.endpoint, "/")] = '\0'; /* one for all tenants */
    snprintf(rest.id, sizeof(rest.id), OVERFLOW_ID);
    snprintf(rest.type, sizeof(rest.type), EVENT_TYPE_UNKNOWN);
    if (!merge_known(all, &rest))
        failed_events_append(all, &rest);
}

void failed_events_add(struct failed_events *all, const struct failed_event *more)
{
    if (merge_known(all, more))
        return;
    if (all->count < FAILED_EVENTS_MAX)
        failed_events_append(all, more);
    else
        failed_events_overflow(all, more);
}

static void bind_failure(struct db_params *p, const struct failed_event *of, bool has_room)
{
    int64_t now = clock_wall();

    db_text(p, of->provider);
    db_text(p, of->response.endpoint);
    db_text(p, of->id);
    db_text(p, of->type);
    db_text(p, of->response.reason);
    db_text(p, of->response.error);
    db_int(p, now - of->response.first);
    db_int(p, now - of->response.last);
    db_int(p, of->response.count);
    db_bool(p, has_room);
}

/* Writes the last count events in one transaction. *open: the unresolved rows. */
static enum status write_last(struct failed_events *all, int count, struct db *db, int64_t *open)
{
    struct db_statement statements[DB_BATCH_MAX] = {{0}};
    struct db_params params[DB_BATCH_MAX] = {{0}};
    struct db_rows *rows[DB_BATCH_MAX];
    enum status status;

    for (int i = 0; i < count; i++) {
        bind_failure(&params[i], &all->of[all->count - 1 - i], *open + i < OPEN_MAX);
        statements[i] = (struct db_statement){failed_event_add_sql, &params[i]};
    }
    status = db_batch(db, &limits, statements, count, rows);
    for (int i = 0; i < count; i++) {
        *open += status == ST_OK && db_true(rows[i], 0, 0);
        db_rows_free(rows[i]);
    }
    if (status == ST_OK)
        all->count -= count;
    return status;
}

/* Returns the unresolved rows. Settling reads the inbox, whose lock may be the very fault, so it
 * runs only when room is short. */
static enum status count_open(struct db *db, int more, int64_t *open)
{
    enum status status =
        db_count(db, "SELECT count(*) FROM webhook_failures WHERE resolved_at IS NULL", NULL, open);
    struct db_rows *rows = NULL;

    if (status == ST_OK && *open + more > OPEN_MAX &&
        db_transaction(db, &limits, failed_events_settle_sql, NULL, &rows) == ST_OK)
        *open -= db_number(rows, 0, 0);
    db_rows_free(rows);
    return status;
}

static const char writable_sql[] =
    "SELECT count(*) WHERE has_table_privilege(to_regclass('webhook_failures'), 'INSERT')";

enum status failed_events_write(struct failed_events *all, struct db *db)
{
    int64_t writable = 0, open = 0;
    int batch = DB_BATCH_MAX;
    enum status status = all->count > 0 ? db_count(db, writable_sql, NULL, &writable) : ST_OK;

    if (status == ST_OK && writable == 0)
        all->count = 0;
    else if (status == ST_OK)
        status = count_open(db, all->count, &open);
    while (status == ST_OK && all->count > 0) {
        status = write_last(all, all->count < batch ? all->count : batch, db, &open);
        if (status != ST_DB_SQL)
            continue;
        all->count -= batch == 1; /* an event that the database rejects must not block the rest */
        batch = 1;
        status = ST_OK;
    }
    return status;
}
