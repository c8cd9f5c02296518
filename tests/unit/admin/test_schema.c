/* ops: the tables come once, also from several hosts at once. */
#include "admin/health.h"
#include "admin/schema.h"

#include "common/clock.h"
#include "database.h"

#include <criterion/criterion.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

/* A second run finds nothing to do. */
Test(schema, migrate_applies_once)
{
    struct db *db = test_session();
    int applied = -1;

    cr_assert_eq(schema_migrate(db, &(struct repair){0}, &applied), ST_OK);
    cr_expect_eq(applied, 0);
    cr_expect_eq(test_number(db, "SELECT count(*) FROM hookonce_versions"), (long)migrations_count);
    db_free(db);
}

/* The schema as before the first migration. */
static const char empty_sql[] =
    "DO $$ DECLARE s text := current_schema(); BEGIN"
    " EXECUTE format('DROP SCHEMA %1$I CASCADE; CREATE SCHEMA %1$I', s); END $$";

/* Several at once: each ends well, and every file was applied by one of them. */
Test(schema, migrate_from_several_hosts)
{
    struct db *db = test_session();
    int total = 0;

    test_run(db, empty_sql);
    for (int i = 0; i < 4; i++) {
        if (fork() == 0) {
            struct db *own = test_session();
            int applied = 99;

            db_require_schema(own, false);
            if (schema_migrate(own, &(struct repair){0}, &applied) != ST_OK)
                applied = 99;
            db_free(own);
            _exit(applied);
        }
    }
    for (int i = 0; i < 4; i++) {
        int code = 0;

        wait(&code);
        cr_expect(WIFEXITED(code) && WEXITSTATUS(code) < 99, "one failed");
        total += WEXITSTATUS(code);
    }
    cr_expect_eq(total, (int)migrations_count);
    db_free(db);
}

/* A migration that fails leaves nothing of itself. */
Test(schema, migrate_is_all_or_nothing)
{
    struct db *db = test_session(), *again;
    int applied;

    test_run(db, empty_sql);
    db_require_schema(db, false);
    test_run(db, "CREATE TABLE invoices (id text)"); /* 002 fails at it */
    cr_expect_neq(schema_migrate(db, &(struct repair){0}, &applied), ST_OK);
    db_free(db);
    again = test_session();
    db_require_schema(again, false);
    cr_expect_str_eq(test_text(again, "SELECT to_regclass('webhook_inbox') IS NULL"), "t");
    db_free(again);
}

/* The numbers are those of the tables. */
Test(schema, status_counts)
{
    struct db *db = test_session();
    struct health h;
    struct db_rows *types;

    test_run(db, "INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload,"
                 " available_at, deliveries, processed_at, received_at) VALUES"
                 " ('p','e','1','a','{}', now(), 3, now(), now()),"
                 " ('p','e','2','a','{}', 'infinity', 1, NULL, now()),"
                 " ('p','e','3','b','{}', now(), 1, NULL, now() - interval '2 hours');"
                 "INSERT INTO webhook_reviews (provider, endpoint, event_id, reason)"
                 " VALUES ('p','e','2','parked')");
    db_until(db, clock_ms() + TEST_BUDGET_MS);
    health_init(&h);
    health_load(&h, db, NULL);
    cr_assert_eq(h.failure, ST_OK, "%s", db_error(db));
    cr_expect_eq(h.queues.unprocessed, 2);
    cr_expect_eq(h.queues.dead, 1);
    cr_expect_geq(h.queues.oldest_seconds, 7200);
    cr_expect_eq(h.queues.reviews, 1);
    cr_expect_eq(h.queues.hour_events, 2);
    cr_expect_eq(h.queues.hour_duplicates, 2);
    health_release(&h);
    cr_assert_eq(health_event_types(db, &types), ST_OK);
    cr_expect_eq(db_rows_count(types), 1);
    cr_expect_str_eq(db_value(types, 0, 0), "a");
    db_rows_free(types);
    db_free(db);
}
