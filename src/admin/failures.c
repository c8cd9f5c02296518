#include "admin/failures.h"

#include "admin/receipts.h"

static const struct view_column columns[] = {
    [FAILURE_FIRST_AT] = {VIEW_MOMENT("first_at"), "received_at", "first failed", VIEW_TIME},
    [FAILURE_LAST_AT] = {VIEW_MOMENT("last_at"), "last_delivery_at", "last failed", VIEW_TIME},
    [FAILURE_PROVIDER] = {"provider", "provider", NULL, VIEW_WORD},
    [FAILURE_ENDPOINT] = {"endpoint", "endpoint", "endpoint", VIEW_TEXT},
    [FAILURE_EVENT_ID] = {"event_id", "event_id", "event", VIEW_WORD},
    [FAILURE_EVENT_TYPE] = {"event_type", "event_type", "type", VIEW_TEXT},
    [FAILURE_STATE] = {"'not stored'", "state", "state", VIEW_WORD},
    [FAILURE_DELIVERIES] = {"deliveries", "deliveries", "deliveries", VIEW_NUMBER},
    [FAILURE_ERROR] = {"coalesce(last_error, reason)", "last_error", "error", VIEW_LINE},
    {0},
};

const struct view failures_view = {
    .columns = columns,
    .from = "  FROM webhook_open_failures\n"
            " WHERE " ENDPOINT_CHOSEN " AND ($2 IS NULL OR event_id = $2)\n"
            " ORDER BY first_at, event_id LIMIT nullif($3, 0) OFFSET $4",
    .none = "no failed deliveries",
    .spare = "|last failed|",
};

static const char readable_sql[] =
    "SELECT count(*) WHERE has_table_privilege(to_regclass('webhook_open_failures'), 'SELECT')";

enum status failures_list(struct db *db, const struct failure_filter *filter, struct db_rows **rows)
{
    struct db_params params = {0};
    int64_t readable = 0;
    enum status status = db_count(db, readable_sql, NULL, &readable);

    *rows = NULL;
    if (status != ST_OK || readable == 0)
        return status == ST_OK ? db_query(db, "SELECT WHERE false", NULL, rows) : status;
    db_text(&params, filter->endpoint);
    db_text(&params, filter->event_id);
    db_int(&params, filter->limit);
    db_int(&params, filter->offset);
    return view_select(db, &failures_view, &params, rows);
}
