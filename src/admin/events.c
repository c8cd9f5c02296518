/* Lists events. */
#include "admin/events_filter.h"
#include "admin/forwards.h"
#include "common/clock.h"
#include "common/text.h"

#define HOUR     (3600 * EVENTS_SECOND)
#define FURTHEST (HOUR * 24 * 1000) /* older events are scanned in one period */

/* After a quick period the next one is longer, after a slow one shorter. */
enum { QUICK_MS = 75, SLOW_MS = 150 };

#define MATCHING "  FROM hookonce_receipts AS i\n WHERE" EVENTS_VIEW_MATCH

static const struct view_column columns[] = {
    {"event_id", "event_id", "event", VIEW_WORD},
    {"event_type", "event_type", "type", VIEW_TEXT},
    {"endpoint", "endpoint", "endpoint", VIEW_TEXT},
    {"state", "state", "state", VIEW_WORD},
    {"deliveries", "deliveries", "del", VIEW_NUMBER},
    {"attempts", "attempts", "att", VIEW_NUMBER},
    {"extract(epoch FROM now() - received_at)::bigint", "age_seconds", "age", VIEW_AGE},
    {VIEW_MOMENT("received_at"), "received_at", "received", VIEW_TIME},
    {"last_error", "last_error", "last error", VIEW_LINE},
    {0},
};

const struct view events_view = {
    .columns = columns,
    .from = MATCHING " ORDER BY received_at DESC, event_id LIMIT $8 OFFSET $9",
    .none = "no receipts",
    .spare = "|del|att|received|",
};

/* The customer, object, address or repository of an event: the first that the payload names. */
#define ABOUT                                                                                           \
    "(SELECT coalesce(payload #>> '{data,object,customer,id}', payload #>> '{data,object,customer}',\n" \
    "                payload #>> '{data,object,id}', payload #>> '{customer,email}',\n"                 \
    "                payload ->> 'email', payload #>> '{repository,full_name}')\n"                      \
    "   FROM webhook_inbox\n"                                                                           \
    "  WHERE (provider, endpoint, event_id) = (i.provider, i.endpoint, i.event_id))"

const struct view_column events_columns[] = {
    {VIEW_MOMENT("received_at"), NULL, "received", VIEW_TIME},
    {"event_id", "event_id", "event", VIEW_WORD},
    {"event_type", "event_type", "type", VIEW_TEXT},
    {"endpoint", "endpoint", "endpoint", VIEW_WORD},
    {ABOUT, "about", "subject", VIEW_TEXT},
    {"state", "state", "state", VIEW_WORD},
    {"deliveries", "deliveries", "deliveries", VIEW_NUMBER},
    {"last_error", "last_error", "last error", VIEW_TEXT},
    {"(extract(epoch FROM received_at) * 1000000)::bigint", "cursor", NULL, VIEW_WORD},
    {"endpoint || ' ' || event_id", "receipt", NULL, VIEW_WORD}, /* a checkbox's value */
    {0},
};

const struct view events_cursor_view = {
    .columns = events_columns,
    .from = MATCHING " ORDER BY received_at DESC, event_id DESC LIMIT $8 OFFSET $9",
    .none = "no receipts",
};

static const char count_sql[] =
    "SELECT count(*) FROM (SELECT FROM webhook_inbox WHERE" EVENTS_SCOPE " LIMIT $8) AS found";
static const char count_by_state_sql[] =
    "SELECT count(*) FROM (SELECT" MATCHING " LIMIT $8) AS found";

static enum status count_events(struct db *db, const struct events_filter *filter, int64_t most,
                                int64_t *count)
{
    struct events_params bound = {0};
    struct db_rows *rows = NULL;
    enum status status;

    events_bind(&bound, filter);
    db_int(&bound.params, most);
    if (filter->state == NULL)
        return db_count(db, count_sql, &bound.params, count);
    status = forwards_query(db, count_by_state_sql, &bound.params, &rows);
    if (status == ST_OK)
        *count = db_number(rows, 0, 0);
    db_rows_free(rows);
    return status;
}

/* Without a budget, periods always grow: each query also reads the unsent forwards. */
static int64_t next_length(const struct events_scan *scan, int64_t length, int64_t took_ms)
{
    if (took_ms < QUICK_MS)
        return length * (scan->budget_ms > 0 ? 2 : 4);
    if (scan->budget_ms == 0)
        return length * 2;
    return took_ms > SLOW_MS ? length / 2 + EVENTS_SECOND : length;
}

static const char small_sql[] = "SELECT count(*) WHERE pg_relation_size('webhook_inbox') < 16e6";

/* A small inbox is read to its end: there the time goes to latency or load, not to the scan. */
static enum status check_budget(struct db *db, struct events_scan *scan, int64_t began, bool *spent)
{
    int64_t small = 0;
    enum status status;

    if (scan->budget_ms == 0 || clock_ms() - began <= scan->budget_ms)
        return ST_OK;
    status = db_count(db, small_sql, NULL, &small);
    *spent = small == 0;
    if (!*spent)
        scan->budget_ms = 0;
    return status;
}

/* Raises filter->since as far as the page allows: the index on received_at cannot sort. */
static enum status narrow_period(struct db *db, struct events_filter *filter,
                                 struct events_scan *scan)
{
    const int64_t since = filter->since, began = clock_ms();
    const int64_t end = filter->until != 0 ? filter->until : clock_wall() * EVENTS_SECOND;
    int64_t wanted = (int64_t)scan->offset + scan->limit, back = 0, length = HOUR;
    struct events_filter period = *filter;
    enum status status = view_begin(db);

    filter->since = end > since ? end : since;
    for (bool spent = false; status == ST_OK && wanted > 0 && !spent;) {
        int64_t found = 0, step = clock_ms();

        back += length;
        period.since = back < FURTHEST && end - back > since ? end - back : since;
        status = count_events(db, &period, wanted, &found);
        wanted -= found;
        if (found > 0)
            filter->since = period.since;
        scan->reached = period.since == since ? 0 : period.since;
        if (scan->reached == 0 || status != ST_OK)
            break;
        period.until = period.since;
        period.until_id = NULL;
        length = next_length(scan, length, clock_ms() - step);
        if (scan->progress != NULL)
            scan->progress(scan->self, back / EVENTS_SECOND);
        status = check_budget(db, scan, began, &spent);
    }
    return db_end(db, status);
}

/* Unprocessed events are few and have an index of their own. */
static bool only_unprocessed(const struct events_filter *filter)
{
    return filter->cause != NULL ||
           (filter->state != NULL && !text_has_word(filter->state, "processed") &&
            !text_has_word(filter->state, "ignored"));
}

enum status events_list(struct db *db, const struct events_filter *filter, struct events_scan *scan,
                        struct db_rows **rows)
{
    struct events_filter narrowed = *filter;
    struct events_params bound = {0};
    enum status status;

    *rows = NULL;
    scan->reached = 0;
    status = only_unprocessed(filter) ? ST_OK : narrow_period(db, &narrowed, scan);
    if (status != ST_OK)
        return status;
    events_bind(&bound, &narrowed);
    db_int(&bound.params, scan->limit);
    db_int(&bound.params, scan->offset);
    return forwards_select(db, scan->view, &bound.params, rows);
}

static const char others_sql[] =
    RECEIPT_PLACES "SELECT string_agg(DISTINCT split_part(endpoint, '/', 1), ', ') FROM places\n"
                   "HAVING NOT coalesce(bool_or(" ENDPOINT_UNDER("$1") "), false)";

enum status events_other_endpoints(struct db *db, const char *endpoint, struct db_rows **rows)
{
    struct db_params params = {0};

    db_text(&params, endpoint);
    return db_query(db, others_sql, &params, rows);
}
