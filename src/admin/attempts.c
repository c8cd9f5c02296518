#include "admin/attempts.h"

extern const char attempts_none_sql[], attempts_of_message_sql[], attempts_json_sql[],
    attempts_omitted_sql[], attempts_list_sql[];

/* The monitor role of db/roles.sql may not read the history. */
static const char readable_sql[] = "SELECT has_table_privilege('hookonce_attempts', 'SELECT')::int";

enum status attempts_select(struct db *db, const struct view *view, const struct db_params *params,
                            struct db_rows **rows)
{
    int64_t readable = 0;
    enum status status = db_count(db, readable_sql, NULL, &readable);
    const struct sql_part parts[] = {
        {"attempts_table", readable ? "hookonce_attempts" : attempts_none_sql},
        {"attempts_of_message", attempts_of_message_sql},
        {"attempts_json", attempts_json_sql},
        {"attempts_omitted", attempts_omitted_sql},
        {0},
    };
    struct view complete = *view;

    *rows = NULL;
    complete.parts = parts;
    return status == ST_OK ? view_select(db, &complete, params, rows) : status;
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

const struct view attempts_view = {.columns = columns, .from = attempts_list_sql};

enum status attempts_list(struct db *db, const char *id, struct db_rows **rows)
{
    struct db_params params = {0};

    db_text(&params, id);
    return attempts_select(db, &attempts_view, &params, rows);
}
