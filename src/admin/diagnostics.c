#include "admin/diagnostics.h"

#include "admin/diagnostics.sql.h"
#include "common/clock.h"
#include "conf/conf.h"

enum status diagnose_server(struct db *db, struct db_rows **rows)
{
    return db_query(db, SQL(diagnostics_server, .host_seconds = INT(clock_wall())), rows);
}

enum status diagnose_settings(struct db *db, struct db_rows **rows)
{
    return db_query(db, diagnostics_settings_sql, NULL, rows);
}

bool diagnose_has_inbox(struct db *db)
{
    int64_t count = 0;

    return db_count(db, "SELECT count(to_regclass('webhook_inbox'))", NULL, &count) == ST_OK &&
           count > 0;
}

enum status diagnose_livemodes(struct db *db, struct db_rows **rows)
{
    return db_query(db, diagnostics_livemodes_sql, NULL, rows);
}

enum {
    PURGE_DAYS = 30, /* the default of purge --payload */
    LATE_DAYS = 3,   /* how late a nightly purge may be */
};

/* Returns the age in seconds at which the scheduled purge redacts a payload. That is the longest
 * --payload of the recent purges, because a manual one may have used a shorter age. */
static int64_t purge_age(struct db *db)
{
    struct db_rows *rows;
    int64_t longest = 0;
    long ms;

    if (db_query(db, diagnostics_purge_ages_sql, NULL, &rows) != ST_OK)
        return PURGE_DAYS * INT64_C(86400); /* the role may not read the audit log */
    for (int row = 0; row < db_rows_count(rows); row++) {
        const char *text = db_value(rows, row, 0);

        if (text == NULL || !conf_time(text, &ms))
            ms = PURGE_DAYS * 86400000L;
        longest = ms / 1000 > longest ? ms / 1000 : longest;
    }
    db_rows_free(rows);
    return longest > 0 ? longest : PURGE_DAYS * INT64_C(86400);
}

enum status diagnose_purge(struct db *db, int64_t *days)
{
    struct db_rows *rows;
    enum status status =
        db_query(db,
                 SQL(diagnostics_unpurged,
                     .overdue_seconds = INT(purge_age(db) + LATE_DAYS * INT64_C(86400))),
                 &rows);

    *days = status == ST_OK ? db_number(rows, 0, 0) : 0;
    db_rows_free(rows);
    return status;
}

enum status diagnose_standby(struct db *db, bool *standby)
{
    int64_t recovering = 0;
    enum status status = db_count(db, "SELECT pg_is_in_recovery()::int", NULL, &recovering);

    *standby = recovering != 0;
    return status;
}
