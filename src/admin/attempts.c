#include "admin/attempts.h"

#include "admin/attempts.sql.h"

/* The monitor role of db/roles.sql may not read the history. */
static const char readable_sql[] = "SELECT has_table_privilege('hookonce_attempts', 'SELECT')::int";

enum status attempts_select(struct db *db, const struct view *view, const struct db_params *params,
                            struct db_rows **rows)
{
    struct view complete = *view;
    int64_t readable = 0;

    *rows = NULL;
    TRY(db_count(db, readable_sql, NULL, &readable));
    complete.parts = (const struct sql_part[]){
        {"attempts_table", readable ? "hookonce_attempts" : attempts_none_sql},
        {0},
    };
    return view_select(db, &complete, params, rows);
}

static const struct view_column columns[] = {
    {"sink", "sink", "sink", VIEW_WORD},
    {"attempt", "attempt", "att", VIEW_NUMBER},
    {"at", "at", "started", VIEW_TIME},
    {"status", "status", "status", VIEW_NUMBER},
    {"duration_ms", "duration_ms", "ms", VIEW_NUMBER},
    {"destination", "destination", "destination", VIEW_TEXT},
    {"error", "error", "error", VIEW_LINE},
    {0},
};

const struct view attempts_view = {.columns = columns, .from = SQL_TEXT(attempts_list)};

enum status attempts_list(struct db *db, const char *id, struct db_rows **rows)
{
    return attempts_select(db, &attempts_view, PARAMS(attempts_list, .id = TEXT(id)), rows);
}
