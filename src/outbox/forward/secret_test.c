#include "secret_test.h"

#include "common/log.h"
#include "conf/rotation.h"
#include "outbox/forward/secret_test.sql.h"
#include "worker/rotation_progress.h"

static const struct db_limits limits = {.statement_ms = 2000, .lock_ms = 500};

/* Only an event that the new secret has verified can be a test. So a mistyped secret causes none,
 * and an event of Stripe's test mode gets no other secret's signature. A first attempt is not the
 * last, so a failure that is no rejection cannot dead-letter the forward either. */
static bool may_test(const struct attempt *a, const char *context)
{
    const struct conf_endpoint *e = a->sink->forwarded;

    return e != NULL && e->wrong == NULL && rotation_is_recorded_as_new(e, context) &&
           rotation_awaits(a->sink) && a->number == 1 && !a->message.only_attempt;
}

void secret_test_begin(struct db *db, struct attempt *a, const char *context)
{
    SCOPED(db_rows) *rows = NULL;

    if (!may_test(a, context))
        return;
    if (db_transaction(db, &limits,
                       SQL(secret_test_take, .sink = TEXT(a->sink->name),
                           .rotation = INT(a->sink->forwarded->rotation.id),
                           .message = INT(a->row)),
                       &rows) == ST_OK)
        a->tests_secret = db_rows_count(rows) > 0;
    else
        log_say("cannot test the new secret at forward %s: %s", a->sink->name, db_error(db));
}

/* Routes reject a signature with all kinds of responses, such as the 500 of an uncaught exception.
 * Without a response, the route may still be at work, so an ordinary retry must follow. A success
 * is a rejection only if it lacks a confirmation that the route otherwise sends. */
static bool is_rejected(const struct attempt *a)
{
    if (a->result.status == 0 || a->result.unavailable || a->result.throttles)
        return false;
    if (attempt_is_delivered(a) || a->verdict == VERDICT_SUPERSEDED)
        return false;
    return a->verdict == VERDICT_FAILED || (a->result.delivered && a->facts.route_confirms);
}

static void store(struct db *db, const struct attempt *a, bool accepted)
{
    if (db_transaction(db, &limits,
                       SQL(secret_test_store, .sink = TEXT(a->sink->name),
                           .rotation = INT(a->sink->forwarded->rotation.id),
                           .accepted = BOOL(accepted)),
                       NULL) != ST_OK)
        log_say("cannot record the test of the new secret at forward %s: %s", a->sink->name,
                db_error(db));
}

/* A confirmation alone proves nothing: a middleware commits its mark after any 2xx, also after the
 * one with which the route behind it rejects a signature. */
void secret_test_end(struct db *db, struct attempt *a)
{
    if (!a->tests_secret || !a->sent)
        return;
    a->tests_secret = false;
    if (attempt_is_delivered(a) && a->result.delivered) {
        store(db, a, true);
        rotation_advance(db, a->sink->conf);
    } else if (is_rejected(a)) {
        log_say("forward %s rejects the new secret alone: %s", a->sink->name, a->result.error);
        store(db, a, false);
        a->state = ATTEMPT_RETURNED;
        a->verdict = VERDICT_OPEN;
        a->result = (struct sink_result){.seen = attempt_seen(a)};
    }
}
