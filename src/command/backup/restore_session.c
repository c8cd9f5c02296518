/* The superuser's sessions during a restore, and the reports of their failures. */
#include "restore.h"

#include "admin/schema.h"
#include "cli/installed.h"
#include "command/backup/restore.sql.h"
#include "common/clock.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

enum { SESSION_HOURS = 20, SQL_MAX = 1 << 20 };

enum status restore_fail(enum status status, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    vfprintf(stderr, format, args);
    va_end(args);
    return status;
}

enum status restore_refuse(const char *format, ...)
{
    char guide[CONF_PATH_MAX];
    va_list args;

    va_start(args, format);
    vfprintf(stderr, format, args);
    va_end(args);
    return restore_fail(ST_REFUSED, ". Nothing was changed. Follow \"Restore by hand\" in %s",
                        installed_guide(RESTORE_GUIDE, guide));
}

enum status restore_db_result(struct db *db, enum status status)
{
    if (status == ST_OK || status == ST_IO || status == ST_REFUSED)
        return status;
    if (status == ST_NOMEM)
        return restore_fail(status, "out of memory");
    return restore_fail(status, "%s\n%s", db_error(db), db_failure(db)->detail);
}

/* The configuration's user chooses the socket, so its server must prove that it runs as postgres.
 * SUDO_USER stays for the audit log. */
bool restore_set_environment(const struct restoration *r)
{
    const struct db_place *place = &r->site.place;
    const bool has_sudo = getenv("SUDO_USER") != NULL;

    return step_reset_environment() && setenv("PGREQUIREPEER", BACKUP_ADMIN, 1) == 0 &&
           setenv("PGHOST", place->host[0] == '/' ? place->host : "", 1) == 0 &&
           setenv("PGPORT", place->port, 1) == 0 &&
           (!has_sudo || setenv("SUDO_USER", r->actor.name, 1) == 0);
}

static enum status open_session(const struct restoration *r, const char *database,
                                const char *options, struct db **db)
{
    struct db_place place = {.user = BACKUP_ADMIN};
    SCOPED(buf) url = BUF(8 * DB_PLACE_MAX);

    snprintf(place.dbname, sizeof(place.dbname), "%s", database);
    db_place_write(&place, &url);
    buf_text(&url, options);
    *db = !buf_failed(&url) && restore_set_environment(r) ? db_new(url.data) : NULL;
    if (*db == NULL)
        return ST_NOMEM;
    db_require_schema(*db, false);
    db_until(*db, clock_ms() + SESSION_HOURS * INT64_C(3600000));
    return ST_OK;
}

enum status restore_open(const struct restoration *r, const char *database, struct db **db)
{
    TRY(open_session(r, database != NULL ? database : "postgres",
                     " options='-c search_path=pg_catalog -c role=none'", db));
    db_allow_any_encoding(*db);
    return db_ready(*db);
}

enum status restore_open_copy(const struct restoration *r, struct db **db)
{
    TRY(open_session(r, r->record.copy, "", db));
    db_set_schema(*db, r->record.schema);
    return db_ready(*db);
}

enum status restore_query(const struct restoration *r, struct db *db, const char *sql,
                          const struct db_params *params, struct db_rows **rows)
{
    enum { STATEMENT, REFUSAL };
    SCOPED(db_rows) *texts = NULL;

    TRY(db_query(db, SQL(restore_statement, .sql = TEXT(sql), .schema = TEXT(r->record.schema)),
                 &texts));
    if (db_value(texts, 0, REFUSAL) != NULL)
        return db_script(db, db_value(texts, 0, REFUSAL));
    return db_query(db, db_value(texts, 0, STATEMENT), params, rows);
}

enum status restore_query_objects(struct db *db, const char *sql, const struct db_params *params,
                                  struct db_rows **rows)
{
    SCOPED(buf) text = BUF(SQL_MAX);

    buf_text(&text, schema_objects_sql);
    buf_text(&text, sql);
    return buf_failed(&text) ? ST_NOMEM : db_query(db, text.data, params, rows);
}

enum status restore_run_generated(struct db *db, const char *sql, const struct db_params *params)
{
    SCOPED(db_rows) *rows = NULL;

    TRY(db_query(db, sql, params, &rows));
    for (int row = 0; row < db_rows_count(rows); row++)
        TRY(db_script(db, db_value(rows, row, DB_ONLY_COLUMN)));
    return ST_OK;
}

enum status restore_try_generated(struct db *db, const char *sql, const struct db_params *params)
{
    SCOPED(db_rows) *rows = NULL;

    TRY(db_script(db, restore_define_try_sql));
    TRY(db_query(db, sql, params, &rows));
    for (int row = 0; row < db_rows_count(rows); row++) {
        const char *statement = db_value(rows, row, DB_ONLY_COLUMN);
        SCOPED(db_rows) *error = NULL;

        TRY(db_query(db, SQL(restore_try, .statement = TEXT(statement)), &error));
        if (db_value(error, 0, DB_ONLY_COLUMN) != NULL)
            printf("skipped, because %s: %s\n", db_value(error, 0, DB_ONLY_COLUMN), statement);
    }
    return ST_OK;
}

enum status restore_end_sessions(struct db *db, const char *database, int64_t *count)
{
    return db_count(db, SQL(restore_end_sessions, .name = TEXT(database)), count);
}
