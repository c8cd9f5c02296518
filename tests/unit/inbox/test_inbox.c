/* inbox: receipt and effect, together or not at all (guarantees 1, 2 and 6). */
#include "inbox/receive.h"

#include "common/clock.h"
#include "database.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

static const char paid[] =
    "{\"id\":\"evt_1\",\"type\":\"invoice.paid\",\"created\":1760090000,\"livemode\":true,"
    "\"data\":{\"object\":{\"id\":\"in_1\",\"customer\":\"cus_1\",\"amount_paid\":1200}}}";

static enum status receive(struct db *db, const char *text, struct receive_result *result)
{
    struct receipt receipt = {.provider = "stripe", .endpoint = "billing"};
    struct event event;
    enum status status;

    test_event(text, &event);
    receipt.event = &event;
    db_until(db, clock_ms() + TEST_BUDGET_MS);
    status = db_ready(db);
    receipt.handler = handler_find("stripe", event.type);
    if (status == ST_OK)
        status = receive_sync(db, &receipt, result);
    event_release(&event);
    return status;
}

static void expect_counts(struct db *db, long receipts, long ledger, long outbox)
{
    cr_expect_eq(test_number(db, "SELECT count(*) FROM webhook_inbox"), receipts);
    cr_expect_eq(test_number(db, "SELECT count(*) FROM ledger_entries"), ledger);
    cr_expect_eq(test_number(db, "SELECT count(*) FROM outbox"), outbox);
}

/* Guarantee 1: everything of one delivery is there when it says processed. */
Test(inbox, first_delivery_is_processed)
{
    struct db *db = test_session();
    struct receive_result result;

    cr_assert_eq(receive(db, paid, &result), ST_OK, "%s", db_error(db));
    cr_expect_eq(result.outcome, OUTCOME_PROCESSED);
    expect_counts(db, 1, 1, 1);
    cr_expect_eq(test_number(db, "SELECT count(*) FROM webhook_inbox WHERE processed_at IS NOT NULL"
                                 " AND outcome = 'processed' AND attempts = 0"
                                 " AND livemode AND account IS NULL AND raw_body IS NULL"),
                 1);
    db_free(db);
}

/* A repeat is a duplicate, is counted, and changes nothing else. */
Test(inbox, repeats_are_counted)
{
    struct db *db = test_session();
    struct receive_result result;

    cr_assert_eq(receive(db, paid, &result), ST_OK);
    for (int i = 0; i < 45; i++) {
        cr_assert_eq(receive(db, paid, &result), ST_OK);
        cr_assert_eq(result.outcome, OUTCOME_DUPLICATE);
        cr_assert_not(result.other_body);
    }
    expect_counts(db, 1, 1, 1);
    cr_expect_eq(test_number(db, "SELECT deliveries FROM webhook_inbox"), 46);
    cr_expect_eq(test_number(db, "SELECT count(*) FROM webhook_inbox"
                                 " WHERE last_delivery_at > received_at"),
                 1);
    db_free(db);
}

/* The id decides, not the body; a body that says something else is told. */
Test(inbox, same_id_other_body)
{
    static const char pending[] =
        "{\"type\":\"invoice.paid\", \"id\":\"evt_1\",\"pending_webhooks\":3,"
        "\"created\":1760090000,\"livemode\":true,"
        "\"data\":{\"object\":{\"id\":\"in_1\",\"customer\":\"cus_1\",\"amount_paid\":1200}}}";
    static const char other[] = "{\"id\":\"evt_1\",\"type\":\"invoice.paid\","
                                "\"data\":{\"object\":{\"id\":\"in_2\",\"amount_paid\":9}}}";
    struct db *db = test_session();
    struct receive_result result;

    cr_assert_eq(receive(db, paid, &result), ST_OK);
    cr_assert_eq(receive(db, pending, &result), ST_OK);
    cr_expect_eq(result.outcome, OUTCOME_DUPLICATE);
    cr_expect_not(result.other_body, "order, blanks and pending_webhooks do not count");
    cr_assert_eq(receive(db, other, &result), ST_OK);
    cr_expect_eq(result.outcome, OUTCOME_DUPLICATE);
    cr_expect(result.other_body);
    expect_counts(db, 1, 1, 1);
    db_free(db);
}

/* The same event on two endpoints, and one id from two providers, are receipts of their own. */
Test(inbox, the_key_is_provider_endpoint_and_id)
{
    static const struct {
        const char *provider, *endpoint;
    } keys[] = {{"stripe", "billing"}, {"stripe", "other"}, {"svix", "billing"}};
    struct db *db = test_session();

    for (size_t i = 0; i < ARRAY_LEN(keys); i++) {
        struct receipt receipt = {.provider = keys[i].provider, .endpoint = keys[i].endpoint};
        struct receive_result result;
        struct event event;

        test_event(paid, &event);
        receipt.event = &event;
        db_until(db, clock_ms() + TEST_BUDGET_MS);
        receipt.handler = handler_find(keys[i].provider, event.type);
        cr_assert_eq(receive_sync(db, &receipt, &result), ST_OK, "%s", db_error(db));
        cr_expect_neq(result.outcome, OUTCOME_DUPLICATE, "%s %s", keys[i].provider,
                      keys[i].endpoint);
        event_release(&event);
    }
    expect_counts(db, 3, 1, 1);
    db_free(db);
}

/* Guarantee 2: eight sessions deliver one event at the same moment. */
static void race(struct db *db, int expected_processed, int expected_failed)
{
    int go[2], processed = 0, duplicate = 0, failed = 0;

    cr_assert_eq(pipe(go), 0);
    for (int i = 0; i < 8; i++) {
        if (fork() == 0) {
            struct db *own = test_session();
            struct receive_result result = {.outcome = OUTCOME_IGNORED};
            enum status status;
            char byte;

            (void)!read(go[0], &byte, 1);
            status = receive(own, paid, &result);
            _exit(status == ST_OK ? 10 + (int)result.outcome : 1);
        }
    }
    usleep(300000); /* all of them wait at the barrier */
    cr_assert_eq(write(go[1], "12345678", 8), 8);
    for (int i = 0; i < 8; i++) {
        int code;

        wait(&code);
        processed += WEXITSTATUS(code) == 10 + OUTCOME_PROCESSED;
        duplicate += WEXITSTATUS(code) == 10 + OUTCOME_DUPLICATE;
        failed += WEXITSTATUS(code) == 1;
    }
    cr_expect_eq(processed, expected_processed, "processed %d", processed);
    cr_expect_eq(failed, expected_failed, "failed %d", failed);
    cr_expect_eq(duplicate, 8 - expected_processed - expected_failed, "duplicate %d", duplicate);
    expect_counts(db, 1, 1, 1);
    close(go[0]);
    close(go[1]);
}

Test(inbox, eight_at_the_same_moment)
{
    struct db *db = test_session();

    race(db, 1, 0);
    cr_expect_eq(test_number(db, "SELECT deliveries FROM webhook_inbox"), 8);
    db_free(db);
}

/* The first one fails: exactly one of those that waited for it is processed. */
Test(inbox, eight_and_the_first_one_fails)
{
    struct db *db = test_session();

    test_run(db, "CREATE SEQUENCE turn;"
                 "CREATE FUNCTION fail_first() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN"
                 "  IF nextval('turn') = 1 THEN PERFORM pg_sleep(0.3);"
                 "    RAISE EXCEPTION 'the first one fails'; END IF; RETURN NEW; END $$;"
                 "CREATE TRIGGER t BEFORE INSERT ON invoices FOR EACH ROW"
                 " EXECUTE FUNCTION fail_first()");
    race(db, 1, 1);
    db_free(db);
}

/* Wherever the statement fails, nothing of the delivery is left, and the
 * next one is processed. */
Test(inbox, a_failure_leaves_nothing)
{
    static const char *const tables[] = {"webhook_inbox", "invoices", "ledger_entries", "outbox"};
    struct db *db = test_session();
    struct receive_result result;
    char sql[256];

    test_run(db, "CREATE FUNCTION fail() RETURNS trigger LANGUAGE plpgsql AS"
                 " $$ BEGIN RAISE EXCEPTION 'no'; END $$");
    for (size_t i = 0; i < ARRAY_LEN(tables); i++) {
        snprintf(sql, sizeof(sql),
                 "CREATE TRIGGER t AFTER INSERT ON %s FOR EACH ROW EXECUTE FUNCTION fail()",
                 tables[i]);
        test_run(db, sql);
        cr_expect_eq(receive(db, paid, &result), ST_DB_SQL, "%s", tables[i]);
        cr_expect_str_eq(db_error(db), "P0001 no");
        expect_counts(db, 0, 0, 0);
        cr_expect_eq(test_number(db, "SELECT count(*) FROM invoices"), 0);
        snprintf(sql, sizeof(sql), "DROP TRIGGER t ON %s", tables[i]);
        test_run(db, sql);
    }
    cr_expect_eq(receive(db, paid, &result), ST_OK);
    cr_expect_eq(result.outcome, OUTCOME_PROCESSED);
    expect_counts(db, 1, 1, 1);
    db_free(db);
}

/* A table or a right that is missing is told apart from a handler that fails. */
Test(inbox, missing_tables_are_told)
{
    struct db *db = test_session();
    struct receive_result result;

    test_run(db, "DROP TABLE outbox CASCADE");
    cr_expect_eq(receive(db, paid, &result), ST_DB_SCHEMA, "%s", db_error(db));
    db_free(db);
}

/* Guarantee 6: the session dies at each table's turn; then the event is delivered again. */
Test(inbox, a_session_that_dies_loses_nothing)
{
    static const char *const tables[] = {"webhook_inbox", "invoices", "ledger_entries", "outbox"};
    struct db *db = test_session();
    struct receive_result result;
    char sql[256];

    test_run(db, "CREATE FUNCTION die() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN"
                 " PERFORM pg_terminate_backend(pg_backend_pid()); RETURN NEW; END $$");
    for (size_t i = 0; i < ARRAY_LEN(tables); i++) {
        struct db *victim = test_session();

        snprintf(sql, sizeof(sql),
                 "CREATE TRIGGER t AFTER INSERT ON %s FOR EACH ROW EXECUTE FUNCTION die()",
                 tables[i]);
        test_run(db, sql);
        cr_expect_eq(receive(victim, paid, &result), ST_DB_LOST, "%s", tables[i]);
        expect_counts(db, 0, 0, 0);
        snprintf(sql, sizeof(sql), "DROP TRIGGER t ON %s", tables[i]);
        test_run(db, sql);
        cr_expect_eq(receive(victim, paid, &result), ST_OK, "%s", db_error(victim));
        cr_expect_eq(result.outcome, OUTCOME_PROCESSED, "%s", tables[i]);
        expect_counts(db, 1, 1, 1);
        test_run(db, "TRUNCATE webhook_inbox, invoices, ledger_entries, outbox");
        db_free(victim);
    }
    db_free(db);
}

/* What jsonb cannot hold: the payload has replacements, raw_body the exact bytes. */
Test(inbox, exact_bytes_are_kept)
{
    static const char text[] =
        "{\"id\":\"evt_1\",\"type\":\"invoice.paid\",\"n\":12345678901234567890123.50,"
        "\"big\":1e999999,\"u\":\"a\\u0000b \\ud83d c \\ud83d\\ude00\","
        "\"data\":{\"object\":{\"id\":\"in_1\",\"amount_paid\":5}}}";
    struct db *db = test_session();
    struct receive_result result;

    cr_assert_eq(receive(db, text, &result), ST_OK, "%s", db_error(db));
    cr_expect_eq(result.outcome, OUTCOME_PROCESSED);
    cr_expect_str_eq(test_text(db, "SELECT payload->>'n' FROM webhook_inbox"),
                     "12345678901234567890123.50");
    cr_expect_str_eq(test_text(db, "SELECT payload->>'u' FROM webhook_inbox"),
                     "a\xef\xbf\xbd"
                     "b \xef\xbf\xbd c \xf0\x9f\x98\x80");
    cr_expect_str_eq(test_text(db, "SELECT jsonb_typeof(payload->'big') FROM webhook_inbox"),
                     "null");
    cr_expect_str_eq(test_text(db, "SELECT convert_from(raw_body, 'UTF8') FROM webhook_inbox"),
                     text);
    db_free(db);
}

/* A time that no calendar has is no reason to fail for ever. */
Test(inbox, created_out_of_range)
{
    static const char text[] =
        "{\"id\":\"evt_1\",\"type\":\"invoice.paid\",\"created\":1760090000000000,"
        "\"data\":{\"object\":{\"id\":\"in_1\",\"amount_paid\":5}}}";
    struct db *db = test_session();
    struct receive_result result;

    cr_assert_eq(receive(db, text, &result), ST_OK, "%s", db_error(db));
    cr_expect_eq(result.outcome, OUTCOME_PROCESSED);
    cr_expect_eq(test_number(db, "SELECT count(*) FROM invoices WHERE paid_at = updated_at"), 1);
    db_free(db);
}

/* An event without a handler is recorded and ignored. */
Test(inbox, unknown_types_are_ignored)
{
    struct db *db = test_session();
    struct receive_result result;

    cr_assert_eq(receive(db, "{\"id\":\"evt_1\",\"type\":\"a.b\"}", &result), ST_OK);
    cr_expect_eq(result.outcome, OUTCOME_IGNORED);
    cr_expect_str_eq(test_text(db, "SELECT outcome FROM webhook_inbox"), "ignored");
    expect_counts(db, 1, 0, 0);
    db_free(db);
}

/* A parked event is a duplicate when it comes again: it is ours now. */
Test(inbox, parked_once)
{
    static const char bad[] = "{\"id\":\"evt_1\",\"type\":\"invoice.paid\","
                              "\"data\":{\"object\":{\"id\":\"in_1\",\"amount_paid\":\"5\"}}}";
    struct db *db = test_session();
    struct receive_result result;

    cr_assert_eq(receive(db, bad, &result), ST_OK, "%s", db_error(db));
    cr_expect_eq(result.outcome, OUTCOME_PARKED);
    cr_expect_str_eq(result.parked.why, "data.object.amount_paid is not a 64-bit integer");
    cr_assert_eq(receive(db, bad, &result), ST_OK);
    cr_expect_eq(result.outcome, OUTCOME_DUPLICATE);
    cr_expect_eq(test_number(db, "SELECT count(*) FROM webhook_reviews"), 1);
    expect_counts(db, 1, 0, 0);
    db_free(db);
}

/* The ways in which a receipt is written. */
enum way { SYNC, ASYNC, AUTO, UNWANTED, UNREAD, WAYS };

/* A delivery of an event under an id, and the one that an earlier release gave it. */
static enum outcome deliver(struct db *db, enum way way, const char *text, const char *id,
                            const char *older)
{
    struct receipt receipt = {.provider = "shopify", .endpoint = "shop"};
    struct receive_result result = {0};
    struct event event;
    enum status status = ST_INTERNAL;

    test_event(text, &event);
    event.id = id;
    event.older_id = older;
    receipt.handler = way == UNREAD ? handler_find("stripe", "invoice.paid") : NULL;
    receipt.event = &event;
    db_until(db, clock_ms() + TEST_BUDGET_MS);
    if (way == SYNC)
        status = receive_sync(db, &receipt, &result);
    else if (way == ASYNC)
        status = receive_async(db, &receipt, &result);
    else if (way == AUTO)
        status = receive_auto(db, &receipt, 4000, &result);
    else if (way == UNWANTED)
        status = receive_filtered(db, &receipt, "not for this endpoint", &result);
    else if (way == UNREAD)
        status = receive_async(db, &receipt, &result);
    cr_assert_eq(status, ST_OK, "way %d: %s", (int)way, db_error(db));
    event_release(&event);
    return result.outcome;
}

#define EVENT(n) "{\"id\":\"e\",\"type\":\"orders/paid\",\"n\":" #n "}"

/* Guarantee 2: what an earlier release recorded under another id is a duplicate, however both came;
 * another event that had the same id there is none. */
Test(inbox, older_id)
{
    struct db *db = test_session();

    for (int before = SYNC; before < UNREAD; before++) {
        for (enum way way = SYNC; way < WAYS; way++) {
            (void)deliver(db, (enum way)before, EVENT(1), "act", NULL);
            cr_expect_eq(deliver(db, way, EVENT(1), "act:1", "act"), OUTCOME_DUPLICATE,
                         "%d then %d", before, (int)way);
            cr_expect_eq(test_number(db, "SELECT deliveries FROM webhook_inbox"), 2);
            cr_expect_neq(deliver(db, way, EVENT(2), "act:2", "act"), OUTCOME_DUPLICATE,
                          "%d then %d", before, (int)way);
            cr_expect_eq(deliver(db, way, EVENT(2), "act:2", "act"), OUTCOME_DUPLICATE);
            cr_expect_str_eq(test_text(db, "SELECT string_agg(event_id || '=' || deliveries, ' '"
                                           " ORDER BY event_id) FROM webhook_inbox"),
                             "act=2 act:2=2");
            test_run(db, "UPDATE webhook_inbox SET payload = '{}'"); /* purged */
            cr_expect_eq(deliver(db, way, EVENT(1), "act:1", "act"), OUTCOME_DUPLICATE);
            test_run(db, "TRUNCATE webhook_inbox, webhook_reviews");
        }
    }
    db_free(db);
}

/* The receipt of an earlier release that still waits is worked once, under its own id. */
Test(inbox, older_id_that_waits)
{
    struct db *db = test_session();

    test_run(db, "CREATE TABLE done (n int);"
                 "CREATE FUNCTION work(event jsonb) RETURNS void LANGUAGE sql AS"
                 " $$ INSERT INTO done VALUES ((event ->> 'n')::int) $$;"
                 "INSERT INTO webhook_handlers VALUES ('shopify', '*', 'work(jsonb)')");
    cr_expect_eq(deliver(db, ASYNC, EVENT(1), "act", NULL), OUTCOME_ACCEPTED);
    cr_expect_eq(deliver(db, SYNC, EVENT(1), "act:1", "act"), OUTCOME_DUPLICATE);
    cr_expect_eq(test_number(db, "SELECT count(*) FROM done"), 0);
    cr_expect_eq(deliver(db, SYNC, EVENT(2), "act:2", "act"), OUTCOME_PROCESSED);
    cr_expect_eq(test_number(db, "SELECT sum(n) FROM done"), 2);
    cr_expect_eq(test_number(db, "SELECT count(*) FROM webhook_inbox WHERE event_id = 'act'"
                                 " AND processed_at IS NULL AND available_at <= now()"),
                 1);
    db_free(db);
}

static enum status bind_nothing(const struct event *event UNUSED, struct db_params *params UNUSED,
                                struct park *park UNUSED)
{
    return ST_OK;
}

/* Guarantee 10: the statement's own names hide neither a user's queries nor a user's tables. */
Test(inbox, names_in_a_users_effect)
{
    static const struct handler handler = {
        "invoice.paid",
        ", event AS (INSERT INTO given SELECT event_id FROM receipt UNION TABLE given)",
        bind_nothing};
    struct event event;
    struct receipt receipt = {
        .provider = "stripe", .endpoint = "billing", .event = &event, .handler = &handler};
    struct db *db = test_session();
    struct receive_result result;

    test_run(db, "CREATE TABLE given (id text)");
    test_event(paid, &event);
    cr_expect_eq(receive_sync(db, &receipt, &result), ST_OK, "%s", db_error(db));
    cr_expect_str_eq(test_text(db, "TABLE given"), "evt_1");
    event_release(&event);
    db_free(db);
}
