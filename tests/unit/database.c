#include "database.h"

#include "admin/schema.h"
#include "common/clock.h"
#include "support.h"

#include <criterion/criterion.h>
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static const char list_sql[] = "SELECT datname, substring(datname FROM '[0-9]+$') FROM pg_database"
                               " WHERE datname ~ '^unit_(template_[0-9]+_)?[0-9]+$'";

static char conninfo[1024];

static struct db *open_session(const char *info)
{
    struct db *db = db_new(info);

    cr_assert_not_null(db);
    db_require_schema(db, false);
    db_until(db, clock_ms() + TEST_BUDGET_MS);
    cr_assert_eq(db_ready(db), ST_OK, "%s", db_error(db));
    return db;
}

/* The tables are not in the schema public, so that a statement that assumes it fails. */
static void choose_database(const char *name)
{
    snprintf(conninfo, sizeof(conninfo), "%s dbname=%s options='-c search_path=unit'",
             getenv("DATABASE_URL"), name);
}

static void create_template(struct db *server, const char *name)
{
    char sql[128];
    struct db *db;
    int applied;

    test_run(server, "DROP DATABASE IF EXISTS unit_unfinished");
    test_run(server, "CREATE DATABASE unit_unfinished TEMPLATE template0");
    choose_database("unit_unfinished");
    db = open_session(conninfo);
    test_run(db, "CREATE SCHEMA unit");
    cr_assert_eq(schema_migrate(db, &(struct repair){0}, &applied), ST_OK, "%s", db_error(db));
    db_free(db);
    snprintf(sql, sizeof(sql), "ALTER DATABASE unit_unfinished RENAME TO %s", name);
    test_run(server, sql);
}

/* Drops the databases of processes that have ended. Returns whether the template is still there. */
static bool drop_abandoned(struct db *server, const char *template)
{
    struct db_rows *rows;
    bool found = false;
    char sql[128];

    cr_assert_eq(db_query(server, list_sql, NULL, &rows), ST_OK, "%s", db_error(server));
    for (int i = 0; i < db_rows_count(rows); i++) {
        pid_t owner = (pid_t)db_number(rows, i, 1);

        found = found || strcmp(db_value(rows, i, 0), template) == 0;
        snprintf(sql, sizeof(sql), "DROP DATABASE %s WITH (FORCE)", db_value(rows, i, 0));
        if (owner == getpid() || (kill(owner, 0) != 0 && errno == ESRCH))
            test_run(server, sql);
    }
    db_rows_free(rows);
    return found;
}

/* Migrating takes ten times as long as copying, so a run migrates one template. The template is
 * named after this build and Criterion's runner, and each copy after its test's process. */
static void create_database(void)
{
    struct db *server = open_session(getenv("DATABASE_URL"));
    bool has_strategy = test_number(server, "SHOW server_version_num") >= 150000;
    char template[64], name[32], sql[192];
    struct stat program;

    cr_assert_eq(stat("/proc/self/exe", &program), 0);
    snprintf(template, sizeof(template), "unit_template_%ld_%ld", (long)program.st_mtime,
             (long)getppid());
    snprintf(name, sizeof(name), "unit_%ld", (long)getpid());
    test_run(server, "SELECT pg_advisory_lock(1)"); /* tests may run in parallel */
    if (!drop_abandoned(server, template))
        create_template(server, template);
    test_run(server, "SELECT pg_advisory_unlock(1)");
    snprintf(sql, sizeof(sql), "CREATE DATABASE %s TEMPLATE %s %s", name, template,
             has_strategy ? "STRATEGY file_copy" : "");
    test_run(server, sql);
    db_free(server);
    choose_database(name);
}

const char *test_conninfo(void)
{
    cr_assert_not_null(getenv("DATABASE_URL"), "DATABASE_URL must name the tests' private cluster");
    if (conninfo[0] == '\0')
        create_database();
    return conninfo;
}

struct db *test_session(void)
{
    struct db *db = open_session(test_conninfo());

    db_require_schema(db, true);
    return db;
}

const char *test_text(struct db *db, const char *sql)
{
    static char text[4096];
    struct db_rows *rows;
    const char *value;

    db_until(db, clock_ms() + TEST_BUDGET_MS);
    cr_assert_eq(db_query(db, sql, NULL, &rows), ST_OK, "%s: %s", sql, db_error(db));
    cr_assert_gt(db_rows_count(rows), 0, "no row: %s", sql);
    value = db_value(rows, 0, 0);
    snprintf(text, sizeof(text), "%s", value == NULL ? "(null)" : value);
    db_rows_free(rows);
    return text;
}

long test_number(struct db *db, const char *sql)
{
    return strtol(test_text(db, sql), NULL, 10);
}

void test_run(struct db *db, const char *sql)
{
    db_until(db, clock_ms() + TEST_BUDGET_MS);
    cr_assert_eq(db_script(db, sql), ST_OK, "%s: %s", sql, db_error(db));
}

void test_event(const char *text, struct event *event)
{
    static struct test_signed signed_text;

    test_signed_release(&signed_text);
    test_sign(&signed_text, text, strlen(text));
    cr_assert_eq(event_parse(signed_text.verified, event), ST_OK, "%s", text);
}
