/* A tail cannot simply ask for the events after the last one it saw: received_at is the start of a
 * transaction, and transactions do not commit in that order. So it watches all unfinished events,
 * and all events since the horizon, a time before the start of every open transaction. The database
 * computes a checksum for each second of the watched events, and only the seconds whose checksum
 * changed are fetched. */
#include "admin/tail.h"

#include "common/clock.h"
#include "common/text.h"

#include <json-c/json_object.h>
#include <stdlib.h>
#include <string.h>

enum { POLL_LIMIT_MS = 60000 };

extern const char tail_probe_sql[], tail_checksums_sql[], tail_changed_events_sql[];
enum { PROBE_COMMITS, PROBE_OLDEST_XID, PROBE_NEXT_XID, PROBE_TIME };

struct tail {
    struct db *db;
    struct events_filter filter;
    struct export_visitor visitor;
    struct json_object *known;         /* the watched events: key to last seen state */
    struct db_rows *probe, *checksums; /* of the last successful poll; NULL before the first */
    char horizon[TEXT_TIME_MAX];       /* in UTC and ISO 8601, so it sorts as text */
    char next_horizon[TEXT_TIME_MAX];  /* valid once all transactions before next_xid have ended */
    int64_t next_xid;
};

struct tail *tail_new(struct db *db, const struct events_filter *filter,
                      const struct export_visitor *visitor)
{
    struct tail *tail = malloc(sizeof(*tail));

    if (tail == NULL)
        return NULL;
    *tail = (struct tail){
        .db = db, .filter = *filter, .visitor = *visitor, .known = json_object_new_object()};
    if (tail->known != NULL)
        return tail;
    free(tail);
    return NULL;
}

void tail_free(struct tail *tail)
{
    if (tail == NULL)
        return;
    json_object_put(tail->known);
    db_rows_free(tail->probe);
    db_rows_free(tail->checksums);
    free(tail);
}

static void join_columns(const struct db_rows *rows, int row, const int columns[3], struct buf *out)
{
    buf_init(out, INT32_MAX);
    for (int i = 0; i < 3; i++) {
        const char *value = db_value(rows, row, columns[i]);

        buf_format(out, "%s ", value == NULL ? "" : value);
    }
}

static enum status store_state(struct tail *tail, const char *key, const char *state)
{
    struct json_object *value = json_object_new_string(state);

    if (value != NULL && json_object_object_add(tail->known, key, value) == 0)
        return ST_OK;
    json_object_put(value);
    return ST_NOMEM;
}

/* Compares an event with its last seen state. Forgets it once it is no longer watched. */
static enum status track(struct tail *tail, const struct db_rows *rows, int row, bool *changed)
{
    const char *received = db_value(rows, row, EXPORT_RECEIVED);
    bool watched = db_value(rows, row, EXPORT_PROCESSED) == NULL ||
                   (received != NULL && strcmp(received, tail->horizon) >= 0);
    struct buf key, state;
    enum status status = ST_NOMEM;

    join_columns(rows, row, (const int[]){EXPORT_PROVIDER, EXPORT_ENDPOINT, EXPORT_EVENT}, &key);
    join_columns(rows, row, (const int[]){EXPORT_STATE, EXPORT_ATTEMPTS, EXPORT_ERROR}, &state);
    if (!buf_failed(&key) && !buf_failed(&state)) {
        const char *last = json_object_get_string(json_object_object_get(tail->known, key.data));

        *changed = last == NULL ? watched : strcmp(last, state.data) != 0;
        status = watched && *changed ? store_state(tail, key.data, state.data) : ST_OK;
        if (!watched)
            json_object_object_del(tail->known, key.data);
    }
    buf_release(&key);
    buf_release(&state);
    return status;
}

/* The columns of tail_checksums_sql, and the one that tail_changed_events_sql adds to an export's.
 */
enum { CHECKSUMS, CHANGED_SECONDS };
enum { MATCHES = EXPORT_PAYLOAD };

static enum status fetch_seconds(const struct tail *tail, const char *seconds,
                                 struct db_rows **events)
{
    struct events_params bound = {0};
    struct buf sql;
    enum status status;

    buf_init(&sql, SQL_TEXT_MAX);
    view_add_select(&sql, export_columns, export_columns_count(false));
    buf_text(&sql, tail_changed_events_sql);
    events_bind(&bound, &tail->filter);
    db_text(&bound.params, seconds);
    status = buf_failed(&sql) ? ST_NOMEM : sql_query(tail->db, sql.data, &bound.params, events);
    buf_release(&sql);
    return status;
}

/* *events stays NULL if nothing changed. */
static enum status fetch_changes(const struct tail *tail, struct db_rows **checksums,
                                 struct db_rows **events)
{
    struct events_params bound = {0};
    enum status status = view_begin_snapshot(tail->db);

    events_bind(&bound, &tail->filter);
    db_text(&bound.params, tail->horizon);
    db_text(&bound.params,
            tail->checksums == NULL ? NULL : db_value(tail->checksums, 0, CHECKSUMS));
    if (status == ST_OK)
        status = sql_query(tail->db, tail_checksums_sql, &bound.params, checksums);
    if (status == ST_OK && db_value(*checksums, 0, CHANGED_SECONDS) != NULL)
        status = fetch_seconds(tail, db_value(*checksums, 0, CHANGED_SECONDS), events);
    db_roll_back(tail->db);
    return status;
}

/* After ST_OK, replaces *kept with rows. Frees whichever of the two is not kept. */
static enum status keep_rows(enum status status, struct db_rows **kept, struct db_rows *rows)
{
    db_rows_free(status == ST_OK ? *kept : rows);
    if (status == ST_OK)
        *kept = rows;
    return status;
}

static enum status report_changes(struct tail *tail)
{
    struct db_rows *checksums = NULL, *events = NULL;
    enum status status = fetch_changes(tail, &checksums, &events);

    for (int row = 0; status == ST_OK && events != NULL && row < db_rows_count(events); row++) {
        bool changed = false;

        status = track(tail, events, row, &changed);
        if (status == ST_OK && changed && tail->probe != NULL && db_true(events, row, MATCHES))
            status = tail->visitor.row(tail->visitor.self, events, row);
    }
    db_rows_free(events);
    return keep_rows(status, &tail->checksums, checksums);
}

/* Moves the horizon forward once the transactions that might precede the next one have ended. Call
 * it only after reporting all that was committed at the time of the probe. */
static void advance_horizon(struct tail *tail, const struct db_rows *probe)
{
    if (db_number(probe, 0, PROBE_OLDEST_XID) < tail->next_xid)
        return;
    if (strcmp(tail->next_horizon, tail->horizon) > 0)
        memcpy(tail->horizon, tail->next_horizon, sizeof(tail->horizon));
    snprintf(tail->next_horizon, sizeof(tail->next_horizon), "%s", db_value(probe, 0, PROBE_TIME));
    tail->next_xid = db_number(probe, 0, PROBE_NEXT_XID);
}

enum status tail_poll(struct tail *tail)
{
    static const struct db_limits limits = {0};
    struct db_rows *probe = NULL;
    enum status status;

    db_until(tail->db, clock_ms() + POLL_LIMIT_MS);
    status = db_ready(tail->db);
    if (status == ST_OK)
        status = db_transaction(tail->db, &limits, tail_probe_sql, &(struct db_params){0}, &probe);
    if (status != ST_OK)
        return status;
    if (tail->probe == NULL)
        snprintf(tail->horizon, sizeof(tail->horizon), "%s", db_value(probe, 0, PROBE_TIME));
    if (tail->probe == NULL ||
        strcmp(db_value(probe, 0, PROBE_COMMITS), db_value(tail->probe, 0, PROBE_COMMITS)) != 0)
        status = report_changes(tail);
    if (status == ST_OK)
        advance_horizon(tail, probe);
    return keep_rows(status, &tail->probe, probe);
}

static enum status report_stored(void *self, const struct db_rows *rows, int row)
{
    struct tail *tail = self;
    bool changed;
    enum status status = track(tail, rows, row, &changed);

    return status == ST_OK ? tail->visitor.row(tail->visitor.self, rows, row) : status;
}

enum status tail_start(struct tail *tail)
{
    const struct export_query stored = {.filter = tail->filter};
    const struct export_visitor visitor = {.row = report_stored, .self = tail};
    enum status status = tail_poll(tail);

    return status == ST_OK && tail->filter.since != 0 ? export_scan(tail->db, &stored, &visitor)
                                                      : status;
}
