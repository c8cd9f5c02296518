#include "admin/search.h"
#include "common/clock.h"
#include "common/stop.h"

extern const char search_gap_sql[], search_slices_sql[];

enum { STEP_RECEIPTS = 1000, QUICK_STEP_RECEIPTS = 300, STEP_LIMIT_MS = 300000, SQL_MAX = 8192 };
enum { SINCE, UNTIL, SECONDS_LEFT };

static const char has_flag_sql[] =
    "SELECT count(*) FROM pg_attribute\n"
    " WHERE attrelid = to_regclass('hookonce_index') AND attname = 'has_addresses'";

/* Writers wait for each other: two at the same time would add a slice twice. */
static enum status begin_writing(struct db *db)
{
    enum status status;

    db_until(db, clock_ms() + STEP_LIMIT_MS);
    status = view_begin(db);
    return status == ST_OK ? db_script(db, "SELECT pg_advisory_xact_lock(7309471202)") : status;
}

/* Indexes the period in a row. current: the rows count as this release's, which have no gaps. */
static enum status add_period(struct db *db, const struct db_rows *periods, int row, bool current)
{
    struct db_params params = {0};
    struct db_rows *rows = NULL;
    struct buf sql;
    int64_t has_flag = 0;
    enum status status = db_count(db, has_flag_sql, NULL, &has_flag);

    buf_init(&sql, SQL_MAX);
    buf_format(&sql, "INSERT INTO hookonce_index SELECT *%s FROM (%s) AS slices",
               has_flag != 0 && current ? ", true" : "", search_slices_sql);
    db_text(&params, db_value(periods, row, SINCE));
    db_text(&params, db_value(periods, row, UNTIL));
    if (status == ST_OK)
        status = buf_failed(&sql) ? ST_NOMEM : db_query(db, sql.data, &params, &rows);
    db_rows_free(rows);
    buf_release(&sql);
    return status;
}

static enum status add_step(struct db *db, int receipts, int64_t *left)
{
    struct db_params params = {0};
    struct db_rows *gap = NULL;
    enum status status = begin_writing(db);

    *left = 0;
    db_int(&params, receipts);
    if (status == ST_OK)
        status = db_query(db, search_gap_sql, &params, &gap);
    if (status == ST_OK && db_rows_count(gap) > 0) {
        *left = db_number(gap, 0, SECONDS_LEFT);
        status = add_period(db, gap, 0, true);
    }
    db_rows_free(gap);
    return db_end(db, status);
}

static const char writable_sql[] =
    "SELECT count(*) WHERE NOT pg_is_in_recovery() AND has_table_privilege('hookonce_index', 'INSERT')";

static enum status check_writable(struct db *db, bool *writable)
{
    int64_t count = 0;
    enum status status = db_count(db, writable_sql, NULL, &count);

    *writable = count != 0;
    return status;
}

enum status search_index_complete(struct db *db, void (*progress)(int percent, int64_t elapsed_ms))
{
    int64_t began = clock_ms(), left = 1, all = 1;
    bool writable;
    enum status status = check_writable(db, &writable);

    while (status == ST_OK && writable && left > 0 && !stop_requested()) {
        status = add_step(db, STEP_RECEIPTS, &left);
        all = left > all ? left : all;
        if (progress != NULL)
            progress((int)((all - left) * 100 / all), clock_ms() - began);
    }
    return status;
}

enum status search_index_extend(struct db *db, int ms, int64_t *left)
{
    int64_t end = clock_ms() + ms;
    bool writable;
    enum status status = check_writable(db, &writable);

    *left = 0;
    if (!writable)
        return status;
    do
        status = add_step(db, QUICK_STEP_RECEIPTS, left);
    while (status == ST_OK && *left > 0 && clock_ms() < end);
    return status;
}

/* A column that the table lacks is taken from the outer query. */
#define HAS_ADDRESSES                                                                              \
    "(SELECT (SELECT has_addresses FROM (SELECT i.*) AS own)\n"                                    \
    "   FROM (SELECT true AS has_addresses) AS before_version_17)"

static const char prune_sql[] =
    "DELETE FROM hookonce_index AS i WHERE NOT " HAS_ADDRESSES "\n"
    "   AND until <= (SELECT max(until) FROM hookonce_index AS i WHERE " HAS_ADDRESSES ")";

enum status search_index_prune(struct db *db)
{
    enum status status = begin_writing(db);

    return db_end(db, status == ST_OK ? db_script(db, prune_sql) : status);
}

/* The periods of the rows that have the word $1. */
enum { IS_CURRENT = UNTIL + 1 };
static const char periods_sql[] =
    "SELECT DISTINCT to_json(since) #>> '{}', to_json(until + interval '1 microsecond') #>> '{}',\n"
    "       " HAS_ADDRESSES "\n"
    "  FROM hookonce_index AS i\n"
    " WHERE words @> ARRAY[('x' || left(md5(lower($1)), 8))::bit(32)::integer]";

static const char remove_period_sql[] =
    "DELETE FROM hookonce_index AS i\n"
    " WHERE since >= $1::timestamptz AND until >= $1::timestamptz AND until < $2::timestamptz\n"
    "   AND " HAS_ADDRESSES " = $3";

static enum status rebuild_period(struct db *db, const struct db_rows *periods, int row)
{
    bool current = db_true(periods, row, IS_CURRENT);
    struct db_params params = {0};
    struct db_rows *rows = NULL;
    enum status status = begin_writing(db);

    db_text(&params, db_value(periods, row, SINCE));
    db_text(&params, db_value(periods, row, UNTIL));
    db_bool(&params, current);
    if (status == ST_OK)
        status = db_query(db, remove_period_sql, &params, &rows);
    db_rows_free(rows);
    return db_end(db, status == ST_OK ? add_period(db, periods, row, current) : status);
}

enum status search_index_forget(struct db *db, const char *word)
{
    struct db_params params = {0};
    struct db_rows *periods;
    enum status status;

    db_text(&params, word);
    status = db_query(db, periods_sql, &params, &periods);
    for (int row = 0; status == ST_OK && row < db_rows_count(periods); row++)
        status = rebuild_period(db, periods, row);
    db_rows_free(periods);
    return status;
}
