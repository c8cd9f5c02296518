/* The schema gate: nothing runs on a schema that is too old. */
#include "common/clock.h"
#include "database.h"

#include <criterion/criterion.h>
#include <string.h>

static const struct db_limits limits = {.statement_ms = 5000};
static const char insert_sql[] = "INSERT INTO written DEFAULT VALUES";
static const char downgrade_sql[] = "DELETE FROM hookonce_versions WHERE version >= 40";
static const char upgrade_sql[] = "INSERT INTO hookonce_versions (version, name) VALUES (999, 'x')";

/* Returns a session for preparing and inspecting the schema. */
static struct db *owner_session(void)
{
    struct db *db = test_session();

    db_require_schema(db, false);
    test_run(db, "CREATE TABLE written ()");
    return db;
}

static enum status insert(struct db *db)
{
    struct db_rows *rows;
    enum status status = db_transaction(db, &limits, insert_sql, NULL, &rows);

    db_rows_free(rows);
    return status;
}

/* Every way into a transaction is gated, and the same session works after the upgrade. */
Test(db_gate, old_schema_runs_nothing)
{
    struct db *owner = owner_session(), *db = test_session();
    struct db_statement statements[DB_BATCH_MAX];
    struct db_rows *rows[DB_BATCH_MAX];
    int committed;

    for (int i = 0; i < DB_BATCH_MAX; i++)
        statements[i] = (struct db_statement){insert_sql, NULL};
    test_run(owner, downgrade_sql);
    cr_expect_eq(insert(db), ST_DB_SCHEMA_OLD);
    cr_expect_not_null(strstr(db_error(db), "hookonce migrate"), "%s", db_error(db));
    cr_expect_eq(db_query(db, insert_sql, NULL, rows), ST_DB_SCHEMA_OLD);
    cr_expect_eq(db_end(db, db_begin(db, &limits)), ST_DB_SCHEMA_OLD);
    cr_expect_eq(db_transactions(db, &limits, statements, DB_BATCH_MAX, false, rows, &committed),
                 ST_DB_SCHEMA_OLD);
    cr_expect_eq(committed, 0);
    cr_expect_eq(test_number(owner, "SELECT count(*) FROM written"), 0);

    test_run(owner, upgrade_sql);
    cr_expect_eq(insert(db), ST_OK, "%s", db_error(db));
    db_free(db);
    db_free(owner);
}

/* After migrate, the programs of the previous release keep running. */
Test(db_gate, later_schema_is_accepted)
{
    struct db *owner = owner_session(), *db = test_session();

    test_run(owner, "INSERT INTO hookonce_versions (version, name) "
                    "SELECT max(version) + 1, 'later' FROM hookonce_versions");
    cr_expect_eq(insert(db), ST_OK, "%s", db_error(db));
    db_free(db);
    db_free(owner);
}

/* A session checks once, and again after it has logged in anew. */
Test(db_gate, checks_once_per_login)
{
    struct db *owner = owner_session(), *db = test_session();

    cr_expect_eq(insert(db), ST_OK, "%s", db_error(db));
    test_run(owner, downgrade_sql);
    cr_expect_eq(insert(db), ST_OK, "%s", db_error(db));
    db_close(db);
    cr_assert_eq(db_ready(db), ST_OK);
    cr_expect_eq(insert(db), ST_DB_SCHEMA_OLD);
    db_free(db);
    db_free(owner);
}

/* A connection that another site has used proves nothing about this site's schema. */
Test(db_gate, result_does_not_move_with_the_connection)
{
    struct db *owner = owner_session(), *first = test_session(), *second = test_session();

    cr_expect_eq(insert(first), ST_OK, "%s", db_error(first));
    test_run(owner, downgrade_sql);
    db_close(second);
    db_take_connection(second, first);
    cr_expect_eq(insert(second), ST_DB_SCHEMA_OLD);
    db_free(first);
    db_free(second);
    db_free(owner);
}

/* An inbox from before version 9 has no hookonce_versions. Another installation's, later in the
 * search_path, does not vouch for it. */
Test(db_gate, version_belongs_to_the_inbox)
{
    struct db *db = test_session();

    cr_expect_eq(db_end(db, db_begin(db, &limits)), ST_OK);
    test_run(db, "CREATE TEMPORARY TABLE webhook_inbox ()");
    cr_assert(db_set_schema(db, "pg_temp"));
    cr_expect_eq(db_end(db, db_begin(db, &limits)), ST_DB_SCHEMA_OLD, "%s", db_error(db));
    db_free(db);
}

/* A dump without data, or a test suite that truncates every table, leaves a usable schema. */
Test(db_gate, empty_version_table)
{
    struct db *owner = owner_session(), *db = test_session();

    test_run(owner, "TRUNCATE hookonce_versions");
    cr_expect_eq(insert(db), ST_OK, "%s", db_error(db));
    cr_expect_eq(test_number(owner, "SELECT count(*) FROM written"), 1);
    db_free(db);
    db_free(owner);
}
