#include "admin/failures.h"

#include "admin/failures.sql.h"

static const struct view_column columns[] = {
    [FAILURE_FIRST_AT] = {.name = "received_at", .title = "first failed", .kind = VIEW_TIME_TEXT},
    [FAILURE_LAST_AT] = {.name = "last_delivery_at",
                         .title = "last failed",
                         .kind = VIEW_TIME_TEXT},
    [FAILURE_PROVIDER] = {.name = "provider", .kind = VIEW_WORD},
    [FAILURE_ENDPOINT] = {.name = "endpoint", .title = "endpoint", .kind = VIEW_TEXT},
    [FAILURE_EVENT_ID] = {.name = "event_id", .title = "event", .kind = VIEW_WORD},
    [FAILURE_EVENT_TYPE] = {.name = "event_type", .title = "type", .kind = VIEW_TEXT},
    [FAILURE_STATE] = {.name = "state", .title = "state", .kind = VIEW_WORD},
    [FAILURE_DELIVERIES] = {.name = "deliveries", .title = "deliveries", .kind = VIEW_NUMBER},
    [FAILURE_ERROR] = {.name = "last_error", .title = "error", .kind = VIEW_LINE},
    {0},
};

const struct view failures_view = {
    .columns = columns,
    .none = "no failed deliveries",
    .spare = "|last failed|",
};

enum status failures_list(struct db *db, const struct failure_filter *filter, struct db_rows **rows)
{
    return view_query(db,
                      SQL(failures_list, .endpoint = TEXT(filter->endpoint),
                          .event_id = TEXT(filter->event_id), .limit = INT(filter->limit),
                          .offset = INT(filter->offset)),
                      rows);
}
