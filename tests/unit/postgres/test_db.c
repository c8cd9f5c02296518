/* db: one session, one round trip, and what happens when it breaks. */
#include "common/clock.h"
#include "common/digest.h"
#include "database.h"
#include "postgres/db_hosts.h"
#include "postgres/db_session.h"

#include <arpa/inet.h>
#include <criterion/criterion.h>
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static const struct db_limits limits = {.statement_ms = 2000, .lock_ms = 1000};

static enum status run(struct db *db, const char *sql)
{
    struct db_params none = {0};
    struct db_rows *rows;
    enum status status = db_transaction(db, &limits, sql, &none, &rows);

    db_rows_free(rows);
    return status;
}

/* A transaction commits, and its rows are the statement's. */
Test(db, transaction_gives_the_rows)
{
    struct db *db = test_session();
    struct db_params params = {0};
    struct db_rows *rows;

    db_text(&params, "a\xc3\xa9");
    db_int(&params, INT64_MIN);
    db_int_null(&params);
    db_bool(&params, -1);
    db_bool(&params, 1);
    db_bytes(&params, "\0\xff", 2);
    db_json(&params, "{\"n\": 12345678901234567890123}", 30);
    cr_assert_eq(db_transaction(db, &limits,
                                "SELECT $1::text, $2, $3, $4, $5, encode($6, 'hex'), $7->>'n'",
                                &params, &rows),
                 ST_OK, "%s", db_error(db));
    cr_expect_str_eq(db_value(rows, 0, 0), "a\xc3\xa9");
    cr_expect_str_eq(db_value(rows, 0, 1), "-9223372036854775808");
    cr_expect_null(db_value(rows, 0, 2));
    cr_expect_null(db_value(rows, 0, 3));
    cr_expect_str_eq(db_value(rows, 0, 4), "t");
    cr_expect_str_eq(db_value(rows, 0, 5), "00ff");
    cr_expect_str_eq(db_value(rows, 0, 6), "12345678901234567890123");
    db_rows_free(rows);
    db_free(db);
}

/* The limits hold inside the transaction and leave nothing behind, also after errors. */
Test(db, limits_end_with_their_transaction)
{
    static const char *const sqls[] = {"SELECT 1", "SELECT 1/0", "SELECT pg_sleep(60)"};
    struct db *db = test_session();
    struct db_params none = {0};
    struct db_rows *rows;

    cr_assert_eq(db_transaction(db, &limits,
                                "SELECT current_setting('statement_timeout'),"
                                "       current_setting('transaction_isolation')",
                                &none, &rows),
                 ST_OK);
    cr_expect_str_eq(db_value(rows, 0, 0), "2s");
    cr_expect_str_eq(db_value(rows, 0, 1), "read committed");
    db_rows_free(rows);
    for (size_t i = 0; i < ARRAY_LEN(sqls); i++) {
        (void)run(db, sqls[i]);
        test_run(db, "DO $$ BEGIN ASSERT current_setting('statement_timeout') = '0'"
                     " AND current_setting('lock_timeout') = '0'; END $$");
    }
    db_free(db);
}

/* The isolation is asked for by name, whatever the database's default is. */
Test(db, isolation_is_asked_for)
{
    struct db *db = test_session();

    test_run(db, "SET default_transaction_isolation = 'serializable'");
    cr_expect_eq(run(db, "SELECT 1/(current_setting('transaction_isolation') = 'read "
                         "committed')::int"),
                 ST_OK, "%s", db_error(db));
    db_free(db);
}

/* An error in the middle of a pipeline leaves a session that can be used at once. */
Test(db, session_survives_an_sql_error)
{
    struct db *db = test_session();
    long backend = test_number(db, "SELECT pg_backend_pid()");

    test_run(db, "CREATE TABLE t (a int CHECK (a > 0))");
    for (int i = 0; i < 3; i++) {
        cr_expect_eq(run(db, "INSERT INTO t VALUES (-1)"), ST_DB_SQL);
        cr_expect(db_failed_with(db, "23514"), "%s", db_error(db));
        cr_expect_eq(run(db, "INSERT INTO t VALUES (1)"), ST_OK, "%s", db_error(db));
    }
    cr_expect_eq(test_number(db, "SELECT count(*) FROM t"), 3);
    cr_expect_eq(test_number(db, "SELECT pg_backend_pid()"), backend, "same session");
    db_free(db);
}

/* A pooler keeps the names that it passes on (PgBouncer from 1.21): one whose Parse the server
 * skipped, behind a failure, does not come again. */
Test(db, skipped_names_are_used_up)
{
    const struct db_statement both[] = {{"SELECT 1/0", NULL}, {"SELECT 2", NULL}};
    struct db *db = test_session();
    struct prepared *last = db->prepared;
    struct db_rows *rows[2];

    for (int i = 0; i < 2; i++) /* prepared when they come again */
        cr_expect_eq(db_batch(db, &limits, both, 2, rows), ST_DB_SQL);
    cr_expect_eq(run(db, both[1].sql), ST_OK, "%s", db_error(db));
    while (last->sql != both[1].sql)
        last++;
    cr_expect_str_eq(last->name + strlen(last->name) - 2, "_2");
    db_free(db);
}

/* A pooler may hand us a session in which our statements are missing, or there already. The
 * transaction succeeds, and goes on preparing them. */
Test(db, a_session_that_others_used)
{
    static const char sql[] = "SELECT 3 AS mine";
    static const char names[] = "SELECT name FROM pg_prepared_statements"
                                " WHERE statement = 'SELECT 3 AS mine' UNION ALL SELECT ''";
    struct db *db = test_session(), *other = test_session();
    char prepare[200];

    for (int i = 0; i < 2; i++)
        cr_assert_eq(run(db, sql), ST_OK, "%s", db_error(db));
    snprintf(prepare, sizeof(prepare), "PREPARE %s AS %s", test_text(db, names), sql);
    test_run(db, "DEALLOCATE ALL");
    do
        cr_assert_eq(run(db, sql), ST_OK, "%s", db_error(db));
    while (*test_text(db, names) == '\0');

    cr_assert_eq(run(other, sql), ST_OK, "%s", db_error(other));
    test_run(other, prepare);
    for (int i = 0; i < 2; i++)
        cr_expect_eq(run(other, sql), ST_OK, "%s", db_error(other));
    cr_expect(other->shared && !other->unprepared);
    db_free(other);
    db_free(db);
}

/* A pooler's session outlasts an upgrade, and a release may give the same text other parameters. Up
 * to 1.10.0, a statement was named by its text alone. */
Test(db, a_session_that_an_earlier_release_used)
{
    static const char sql[] = "SELECT 4 AS mine";
    struct db *db = test_session();
    char prepare[200];

    snprintf(prepare, sizeof(prepare), "PREPARE hookonce_%016" PRIx64 " (bigint) AS %s",
             digest_quick(sql), sql);
    test_run(db, prepare);
    for (int i = 0; i < 3; i++)
        cr_expect_eq(run(db, sql), ST_OK, "%s", db_error(db));
    db_free(db);
}

/* A transaction that only COMMIT itself finds to be bad is no success. */
Test(db, a_failure_in_commit_is_no_success)
{
    struct db *db = test_session();

    test_run(db, "CREATE TABLE child (a int);"
                 "CREATE FUNCTION broken() RETURNS trigger LANGUAGE plpgsql AS"
                 " $$ BEGIN RAISE EXCEPTION 'at commit'; END $$;"
                 "CREATE CONSTRAINT TRIGGER late AFTER INSERT ON child DEFERRABLE INITIALLY"
                 " DEFERRED FOR EACH ROW EXECUTE FUNCTION broken()");
    cr_expect_eq(run(db, "INSERT INTO child VALUES (1)"), ST_DB_SQL);
    cr_expect_eq(test_number(db, "SELECT count(*) FROM child"), 0);
    db_free(db);
}

/* Statements that are too slow, or wait too long for a lock, end as time-outs. */
Test(db, time_limits_end_a_statement)
{
    struct db *db = test_session(), *holder = test_session();

    cr_expect_eq(run(db, "SELECT pg_sleep(60)"), ST_DB_TIMEOUT);
    test_run(db, "CREATE TABLE locked (a int)");
    test_run(holder, "BEGIN; LOCK TABLE locked");
    cr_expect_eq(run(db, "INSERT INTO locked VALUES (1)"), ST_DB_TIMEOUT);
    cr_expect(db_failed_with(db, "55P03"), "%s", db_error(db));
    db_free(holder);
    db_free(db);
}

/* Guarantee 6: past the deadline the session is closed, and a new one works. The trigger defeats
 * the server's own limit. */
Test(db, deadline_closes_the_session)
{
    struct db *db = test_session();

    test_run(db, "CREATE TABLE slow (a int);"
                 "CREATE FUNCTION wait() RETURNS trigger LANGUAGE plpgsql AS"
                 " $$ BEGIN PERFORM pg_sleep(60);"
                 " EXCEPTION WHEN query_canceled THEN PERFORM pg_sleep(60); END $$;"
                 "CREATE CONSTRAINT TRIGGER late AFTER INSERT ON slow DEFERRABLE INITIALLY"
                 " DEFERRED FOR EACH ROW EXECUTE FUNCTION wait()");
    db_until(db, clock_ms() + 300);
    cr_expect_eq(run(db, "INSERT INTO slow VALUES (1)"), ST_DB_TIMEOUT);
    cr_expect_null(db->conn);
    db_until(db, clock_ms() + TEST_BUDGET_MS);
    cr_assert_eq(db_ready(db), ST_OK, "%s", db_error(db));
    cr_expect_eq(run(db, "SELECT 1"), ST_OK);
    db_free(db);
}

/* The server gives up before the deadline, whatever the limit: it does not work for nobody. */
Test(db, no_statement_outlives_the_deadline)
{
    struct db *db = test_session();

    db_until(db, clock_ms() + 1000);
    cr_expect_eq(run(db, "SELECT 1/(extract(epoch FROM current_setting('statement_timeout')::"
                         "interval) < 1)::int"),
                 ST_OK, "%s", db_error(db));
    db_free(db);
}

/* A session that was ended while idle is found dead before it is used. */
Test(db, idle_session_that_was_ended_is_replaced)
{
    struct db *db = test_session(), *other = test_session();
    struct pollfd ended = {db->pq->PQsocket(db->conn), 0, 0};
    char sql[64];

    snprintf(sql, sizeof(sql), "SELECT pg_terminate_backend(%ld)",
             test_number(db, "SELECT pg_backend_pid()"));
    test_run(other, sql);
    cr_assert_eq(poll(&ended, 1, TEST_BUDGET_MS), 1);
    cr_expect_eq(db_ready(db), ST_OK, "%s", db_error(db));
    cr_expect_eq(run(db, "SELECT 1"), ST_OK, "%s", db_error(db));
    db_free(other);
    db_free(db);
}

/* A session that is ended in mid-statement is lost, and the caller may begin again. */
Test(db, session_ended_in_mid_statement_is_lost)
{
    struct db *db = test_session();

    cr_expect_eq(run(db, "SELECT pg_terminate_backend(pg_backend_pid())"), ST_DB_LOST);
    cr_expect(status_retry(ST_DB_LOST));
    cr_expect_eq(db_ready(db), ST_OK);
    cr_expect_eq(run(db, "SELECT 1"), ST_OK);
    db_free(db);
}

/* A session with further start-up options. */
static struct db *session_with(const char *options)
{
    char info[1024];
    struct db *db;

    snprintf(info, sizeof(info), "%s options='%s'", getenv("DATABASE_URL"), options);
    db = db_new(info);
    db_require_schema(db, false);
    db_until(db, clock_ms() + TEST_BUDGET_MS);
    cr_assert_eq(db_ready(db), ST_OK, "%s", db_error(db));
    return db;
}

/* A server that takes no writes counts as lost: the primary is elsewhere now. */
Test(db, read_only_server_is_lost)
{
    const struct db_statement both[] = {{"SET TRANSACTION READ ONLY", NULL},
                                        {"CREATE TABLE w (a int)", NULL}};
    struct db *db = session_with("-c work_mem=1MB");
    struct db_rows *rows[2];

    cr_expect_eq(db_batch(db, &limits, both, 2, rows), ST_DB_LOST);
    cr_expect(db_failed_with(db, "25006"), "%s", db_error(db));
    cr_expect_null(db->conn);
    db_free(db);
}

/* Behind a pooler another program may have left its settings in the session: none of them counts
 * for us, and all of them are there for it afterwards. */
Test(db, what_another_program_left_does_not_count)
{
    static const struct {
        const char *name, *left, *ours;
    } cases[] = {
        {"search_path", "pg_temp", "\"$user\", public"},
        {"role", "pg_monitor", "none"},
        {"statement_timeout", "7s", "2s"},
        {"lock_timeout", "1ms", "1s"},
    };
    struct db *db = session_with("-c work_mem=1MB");
    struct db_params none = {0};
    struct db_rows *rows;
    char sql[256];

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        const char *name = cases[i].name, *left = cases[i].left;

        snprintf(sql, sizeof(sql), "SET %s = '%s'", name, left);
        test_run(db, sql);
        cr_assert_eq(db_transaction(db, &limits,
                                    "SELECT current_setting('search_path'),"
                                    "       current_setting('role'),"
                                    "       current_setting('statement_timeout'),"
                                    "       current_setting('lock_timeout')",
                                    &none, &rows),
                     ST_OK, "%s", db_error(db));
        cr_expect_str_eq(db_value(rows, 0, (int)i), cases[i].ours, "%s", name);
        db_rows_free(rows);
        snprintf(sql, sizeof(sql), "DO $$ BEGIN ASSERT current_setting('%s') = '%s'; END $$", name,
                 left);
        test_run(db, sql);
    }
    db_free(db);
}

/* The path that start-up options name counts even where a pooler has thrown it away. */
Test(db, path_of_the_connection_string_counts)
{
    struct db *db = session_with("-c search_path=pg_catalog");

    test_run(db, "SET search_path = pg_temp");
    cr_expect_str_eq(test_text(db, "SHOW search_path"), "pg_catalog");
    db_free(db);
}

/* The schema of hookonce's tables comes before the rest of the path, whatever that is, and after it
 * for bound functions. */
Test(db, schema_comes_first)
{
    static const struct {
        const char *options, *path, *bound;
    } cases[] = {
        {"-c work_mem=1MB", "\"My hooks\", \"$user\", public", "\"$user\", public, \"My hooks\""},
        {"-c search_path=a,b", "\"My hooks\", a,b", "a,b, \"My hooks\""},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct db *db = session_with(cases[i].options);

        cr_expect_null(db_schema(db));
        cr_expect(db_set_schema(db, "My hooks"));
        cr_expect(db_set_schema(db, NULL));
        cr_expect_not(
            db_set_schema(db, "a_name_that_is_longer_than_the_sixty_three_bytes_of_postgresql_s"));
        cr_expect_str_eq(db_schema(db), "My hooks");
        test_run(db, "SET search_path = pg_temp");
        cr_expect_str_eq(test_text(db, "SHOW search_path"), cases[i].path);
        cr_expect_str_eq(test_text(db, "SHOW hookonce.path"), cases[i].bound);
        db_free(db);
    }
}

/* PostgreSQL 17 and later: a time limit of the database's own would end the session, and our limits
 * count alone. */
Test(db, transaction_timeout)
{
    struct db *db = test_session();

    if (test_number(db, "SHOW server_version_num") >= 170000)
        test_run(db, "SET transaction_timeout = '100ms'");
    cr_expect_eq(run(db, "SELECT pg_sleep(0.3)"), ST_OK, "%s", db_error(db));
    db_free(db);
}

/* What a role is set to changes nothing: no limit of its own ends our work, and it is written. */
Test(db, settings_of_a_role)
{
    struct db *db = session_with("-c default_transaction_read_only=on"
                                 " -c idle_in_transaction_session_timeout=100");
    struct db_rows *rows = NULL;

    cr_assert_eq(db_begin(db, &limits), ST_OK, "%s", db_error(db));
    usleep(300000);
    cr_expect_eq(db_query(db, "CREATE TABLE w (a int)", NULL, &rows), ST_OK, "%s", db_error(db));
    db_rows_free(rows);
    db_roll_back(db);
    db_free(db);
}

/* Questions have settings of their own too. */
Test(db, a_question_has_its_own_settings)
{
    struct db *db = test_session();

    test_run(db, "SET jit = on");
    test_run(db, "CREATE TABLE here (a int); SET search_path = pg_temp");
    /* Long enough for the statement that lifts this limit, even on a busy machine. */
    test_run(db, "SET statement_timeout = 900");
    cr_expect_str_eq(test_text(db, "SELECT count(*)::text || pg_sleep(1) FROM here"), "0");
    cr_expect_str_eq(test_text(db, "SHOW jit"), "off");
    db_free(db);
}

/* A server may end the session with the failure, as transaction_timeout does: the failure is told,
 * not that the session is gone. */
Test(db, first_error_stays)
{
    struct db *db = session_with("-c lock_timeout=0");

    cr_expect_eq(run(db, "SELECT pg_terminate_backend(pg_backend_pid())"), ST_DB_LOST);
    cr_expect(db_failed_with(db, "57P01"), "%s", db_error(db));
    cr_expect_null(db->conn);
    db_free(db);
}

/* Who is not let in is not to ask again. */
Test(db, refusals)
{
    char info[1024];
    struct db *db;

    snprintf(info, sizeof(info), "%s dbname=not_there", getenv("DATABASE_URL"));
    db = db_new(info);
    db_until(db, clock_ms() + TEST_BUDGET_MS);
    cr_expect_eq(db_ready(db), ST_DB_DENIED);
    cr_expect(db_failed_with(db, "3D000"), "%s", db_error(db));
    cr_expect_not_null(strstr(db_error(db), "FATAL:  database \"not_there\" does not exist"));
    cr_expect_not(status_retry(ST_DB_DENIED));
    db_free(db);
}

/* The search_path of start-up options is found as the server reads them. */
Test(db, path_in_options)
{
    static const struct {
        const char *options, *path;
    } cases[] = {
        {NULL, ""},
        {"", ""},
        {"-c search_path=inbox", "inbox"},
        {"-csearch_path=inbox,public", "inbox,public"},
        {"--search-path=a -c work_mem=1MB", "a"},
        {"--search_path=a -c SEARCH_PATH=b", "b"},
        {"-c search_path=a,\\ \"B\\ c\"", "a, \"B c\""},
        {"-c search_path=\\\\", "\\"},
        {"  -c\tstatement_timeout=5 -c x.search_path=a", ""},
        {"-c -c search_path=a", ""},
        {"endpoint=ep-1 -c search_path=a -c search_path=", ""},
        {"-c search_path=a_name_that_is_much_too_long", ""},
        {"-c", ""},
    };
    char path[24];

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        db_path_find(cases[i].options, path, sizeof(path));
        cr_expect_str_eq(path, cases[i].path, "case %zu: %s", i, path);
    }
}

/* Nobody listens: told at once, with a message, and nothing hangs. */
Test(db, nobody_there)
{
    struct db *db = db_new("host=/proc/nowhere dbname=x");
    int64_t began;

    db_until(db, clock_ms() + TEST_BUDGET_MS);
    cr_expect_eq(db_ready(db), ST_DB_DOWN); /* loads libpq, which takes seconds in valgrind */
    began = clock_ms();
    db_until(db, began + 5000);
    cr_expect_eq(db_ready(db), ST_DB_DOWN);
    cr_expect_lt(clock_ms() - began, 2000);
    cr_expect(db_error(db)[0] != '\0');
    db_free(db);
}

/* A database that cannot hold every event is refused, with a clear message. */
Test(db, other_encodings_are_refused)
{
    struct db *db = test_session();
    char name[64], sql[160], info[1024];

    snprintf(name, sizeof(name), "unit_latin_%ld", test_number(db, "SELECT pg_backend_pid()"));
    snprintf(sql, sizeof(sql), "CREATE DATABASE %s ENCODING 'LATIN1' LOCALE 'C' TEMPLATE template0",
             name);
    test_run(db, sql);
    snprintf(info, sizeof(info), "%s dbname=%s", getenv("DATABASE_URL"), name);
    {
        struct db *latin = db_new(info);

        db_until(latin, clock_ms() + TEST_BUDGET_MS);
        cr_expect_eq(db_ready(latin), ST_DB_CHARSET);
        cr_expect(strstr(db_error(latin), "LATIN1") != NULL, "%s", db_error(latin));
        db_free(latin);
    }
    snprintf(sql, sizeof(sql), "DROP DATABASE %s", name);
    test_run(db, sql);
    db_free(db);
}

static const char *old_server(const PGconn *conn UNUSED, const char *name)
{
    return strcmp(name, "server_version") == 0 ? "12.22 (Debian 12.22-1)" : "UTF8";
}

/* A server that lacks what the tables need is refused in one sentence, to whoever connects. */
Test(db, old_servers_are_refused)
{
    struct db *db = db_new(getenv("DATABASE_URL"));
    const char *why;
    struct pq pq = *pq_load(&why);

    pq.PQparameterStatus = old_server;
    db->pq = &pq;
    db_until(db, clock_ms() + TEST_BUDGET_MS);
    cr_expect_eq(db_ready(db), ST_DB_OLD);
    cr_expect_str_eq(db_failure(db)->record,
                     "----- the server is PostgreSQL 12.22; version 13 or later is required");
    db_free(db);
}

/* A host that is silent is given up for the next one, within the deadline, wherever they are named.
 */
Test(db, silent_host_is_passed_over)
{
    static const char rest[] = "user=postgres dbname=postgres target_session_attrs=read-write";
    struct sockaddr_in silent = {.sin_family = AF_INET};
    socklen_t len = sizeof(silent);
    char info[3][1024], good[512], hosts[600], ports[32], file[] = "/tmp/hookonce-service-XXXXXX";
    int fd = socket(AF_INET, SOCK_STREAM, 0), service = mkstemp(file);

    silent.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    cr_assert_eq(bind(fd, (struct sockaddr *)&silent, len), 0);
    cr_assert_eq(listen(fd, 5), 0); /* takes connections and never says a word */
    cr_assert_eq(getsockname(fd, (struct sockaddr *)&silent, &len), 0);
    snprintf(good, sizeof(good), "%s", strstr(getenv("DATABASE_URL"), "host=") + 5);
    good[strcspn(good, " ")] = '\0';
    snprintf(hosts, sizeof(hosts), "127.0.0.1,%s", good);
    snprintf(ports, sizeof(ports), "%d,5432", ntohs(silent.sin_port));
    cr_assert_gt(dprintf(service, "[ours]\nhost=%s\nport=%s\n", hosts, ports), 0);
    snprintf(info[0], sizeof(info[0]), "host=%s port=%s %s", hosts, ports, rest);
    snprintf(info[1], sizeof(info[1]), "service=ours %s", rest);
    snprintf(info[2], sizeof(info[2]), "%s", rest);
    setenv("PGSERVICEFILE", file, 1);
    for (size_t i = 0; i < ARRAY_LEN(info); i++) {
        struct db *db = db_new(info[i]);

        db_require_schema(db, false);
        if (i == 2) {
            setenv("PGHOST", hosts, 1);
            setenv("PGPORT", ports, 1);
        }
        db_until(db, clock_ms() + 4000);
        cr_expect_eq(db_ready(db), ST_OK, "%s: %s", info[i], db_error(db));
        cr_expect_eq(run(db, "SELECT 1"), ST_OK, "%s", db_error(db));
        db_free(db);
    }
    close(fd);
    close(service);
    unlink(file);
}

/* All hosts are tried, and more than can be tried are refused, wherever they are named. */
Test(db, many_hosts)
{
    static const char rest[] = "user=postgres dbname=postgres";
    char hosts[1024] = "", info[1200];
    const char *good = strstr(getenv("DATABASE_URL"), "host=") + 5;
    struct db *db;

    for (int i = 1; i < DB_HOSTS_MAX; i++)
        strcat(hosts, "/proc/nowhere,");
    strncat(hosts, good, strcspn(good, " "));
    snprintf(info, sizeof(info), "host=%s %s", hosts, rest);
    db = db_new(info);
    db_until(db, clock_ms() + TEST_BUDGET_MS);
    cr_expect_eq(db_ready(db), ST_OK, "%s", db_error(db));
    db_free(db);
    strcat(hosts, ",/proc/nowhere");
    snprintf(info, sizeof(info), "host=%s %s", hosts, rest);
    for (int i = 0; i < 2; i++) {
        db = db_new(i == 0 ? info : rest);
        setenv("PGHOST", hosts, 1);
        db_until(db, clock_ms() + TEST_BUDGET_MS);
        cr_expect_eq(db_ready(db), ST_DB_DOWN);
        cr_expect_not_null(strstr(db_error(db), "more than 32 hosts"), "%s", db_error(db));
        db_free(db);
    }
}

/* More parameters than fit are refused, not cut. */
Test(db, too_many_parameters_are_refused)
{
    struct db *db = test_session();
    struct db_params params = {0};
    struct db_rows *rows;

    for (int i = 0; i <= DB_PARAMS_MAX; i++)
        db_int(&params, i);
    cr_expect_eq(db_transaction(db, &limits, "SELECT 1", &params, &rows), ST_INTERNAL);
    db_free(db);
}

/* A statement that was to be prepared behind one that failed is prepared the next time. */
Test(db, a_failure_forgets_what_it_skipped)
{
    static const char failing[] = "SELECT 1 / 0", good[] = "SELECT 2 AS good";
    const struct db_statement both[] = {{failing, NULL}, {good, NULL}};
    struct db *db = test_session();
    struct db_rows *rows[ARRAY_LEN(both)];

    for (int i = 0; i < 2; i++)
        cr_expect_eq(db_batch(db, &limits, both, ARRAY_LEN(both), rows), ST_DB_SQL);
    cr_expect_eq(run(db, good), ST_OK, "%s", db_error(db));
    cr_expect_str_eq(test_text(db, "SELECT count(*) FROM pg_prepared_statements"
                                   " WHERE statement = 'SELECT 2 AS good'"),
                     "1");
    db_free(db);
}
