#include "admin/event_failures.h"

#include "admin/event_failures.sql.h"
#include "admin/view.h"

enum { HOURLY_SAMPLE = 200 };

struct sql_part event_failures_filter(bool wanted)
{
    return (struct sql_part){"failure_filter", wanted ? ":event_has_failed" : "true"};
}

static const char readable_sql[] =
    "SELECT bool_and(has_table_privilege(name, 'SELECT'))::int\n"
    "  FROM unnest('{hookonce_history,hookonce_attempts,webhook_failures,webhook_inbox,outbox}'\n"
    "              ::text[]) AS name";

enum status event_failures_columns(struct db *db, struct sql_part *part)
{
    int64_t readable = 0;

    TRY(db_count(db, readable_sql, NULL, &readable));
    *part = (struct sql_part){"failure_columns",
                              readable ? ":event_failures" : ":event_failures_unknown"};
    return ST_OK;
}

enum status event_failures_hours(struct db *db, int hours, struct db_rows **rows)
{
    int64_t readable = 0;

    *rows = NULL;
    TRY(db_count(db, readable_sql, NULL, &readable));
    if (readable == 0)
        return ST_OK;
    return view_query(
        db, SQL(event_failures_hours, .hours = INT(hours), .sample = INT(HOURLY_SAMPLE)), rows);
}
