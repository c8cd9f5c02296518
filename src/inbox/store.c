#include "inbox/store.h"

#include "common/clock.h"
#include "inbox/plan.h"
#include "inbox/store_together.h"
#include "receipt_key.h"
#include "signature_reuse.h"
#include "store_list.h"
#include "tenant_schema.h"
#include "unidentified.h"

#include <string.h>

enum {
    TRIES = 3,
    JITTER_LOW_MS = 20,
    JITTER_HIGH_MS = 250,
    STORE_MS = 1000, /* the least time to store, even after a slow body */
    SPOOL_MS = 1000, /* reserved to write the spool file */
};

static enum status needs_migration(struct delivery *d)
{
    d->conf_error = "forward and builtin_handlers need schema version 19: run hookonce migrate";
    return ST_DB_SCHEMA;
}

static enum status store_event(struct db *db, struct store_state *state, struct delivery *d,
                               struct receipt *receipt)
{
    const struct plan plan = plan_event(d, receipt->event, db_deadline(db));
    struct type_record *type = store_type(state, d, &plan);
    int64_t began = clock_ms();
    enum status status;

    receipt->unbound = type != NULL && type->kind == TYPE_UNBOUND && !d->declined && !d->test &&
                       !d->replayed && !state->old_schema;
    status = plan_run(db, &plan, receipt, &d->result);
    if (type != NULL &&
        (status != ST_OK || d->result.failure[0] != '\0' || d->result.outcome == OUTCOME_PARKED))
        type_history_failed(type, clock_ms() - began);
    else if (type != NULL && d->result.binding.known)
        type_history_applied(type, &d->result.binding);
    return status;
}

/* Stores the delivery once, without a retry. */
static enum status store_once(struct db *db, struct store_state *state, struct delivery *d)
{
    struct event keyed = d->event; /* a retry or the spool needs the original id */
    struct receipt receipt;
    enum status status = ST_OK;

    /* checked each time, so that the first delivery after a migration is stored whole */
    if (state->old_schema)
        status = inbox_check_schema(db, &state->old_schema);
    if (status == ST_OK)
        status = tenant_schema_check(db, state, d);
    if (status == ST_OK)
        status = signature_reuse_check(db, state, d);
    if (status == ST_OK)
        status = receipt_keys_choose(db, d, state->old_schema);
    if (status == ST_OK)
        status = delivery_receipt(d, &receipt);
    if (status != ST_OK)
        return status;
    if (state->old_schema && delivery_needs_context(d))
        return needs_migration(d);
    receipt.old_schema = state->old_schema;
    if (d->elements.get != NULL)
        return store_list(db, d, &receipt);
    receipt_key_apply(d, 0, &keyed);
    receipt.event = &keyed;
    status = store_event(db, state, d, &receipt);
    if (status == ST_OK && unidentified(&d->event))
        unidentified_report(db, &receipt);
    return status;
}

/* Connects and stores. The schema is assumed to be current until a column is missing. */
static enum status try_store(struct db *db, struct store_state *state, struct delivery *d)
{
    enum status status = db_ready(db);

    if (status != ST_OK && state->down_since == 0)
        state->down_since = d->began;
    if (status != ST_OK)
        return status;
    state->down_since = 0;
    status = store_once(db, state, d);
    if (status == ST_DB_SCHEMA && !state->old_schema && strncmp(db_error(db), "42703 ", 6) == 0) {
        state->old_schema = true;
        status = store_once(db, state, d);
    }
    /* an undefined function; only in mode sync can the error be a handler's */
    if (status == ST_DB_SQL && d->endpoint->forwards.count > 0 && d->endpoint->mode != MODE_SYNC &&
        strncmp(db_error(db), "42883 ", 6) == 0)
        status = needs_migration(d);
    d->losses += status == ST_DB_LOST;
    return status;
}

/* Returns the provider's deadline, less the way back; at least STORE_MS from now. */
static int64_t deadline_of(const struct delivery *d)
{
    int64_t least = clock_ms() + STORE_MS, deadline = d->began + d->endpoint->budget_ms;

    if (d->spoolable)
        deadline -= SPOOL_MS;
    return deadline < least ? least : deadline;
}

bool store_is_last_chance(const struct delivery *d)
{
    return d->endpoint->sends_once && !d->spoolable && !d->replayed;
}

/* Returns whether to run the whole transaction again. A delivery that the provider never repeats is
 * tried until the deadline, so that a restart of the database or a locked table loses nothing. */
static bool try_again(const struct store_state *state, const struct delivery *d, enum status status,
                      int64_t deadline)
{
    bool last_chance = store_is_last_chance(d);
    bool helps = status_retry(status) || (status == ST_DB_TIMEOUT && last_chance);

    if (last_chance && state->down_since != 0 &&
        clock_ms() - state->down_since >= d->endpoint->budget_ms)
        return false; /* no mere restart: waiting would only block other sites */
    return helps && (d->tries < TRIES || last_chance) && clock_left(deadline) > 0;
}

/* Returns whether a delivery has waited so long behind others that it is left to the spool or to
 * the provider's retry. STORE_MS for each of a batch would add up beyond the provider's timeout. */
static bool is_overdue(struct store_state *state, const struct delivery *d, int64_t deadline)
{
    int left = clock_left(d->began + d->endpoint->budget_ms);
    struct plan plan;

    if (d->spoolable)
        return left == 0;
    if (d->endpoint->sends_once || d->elements.get != NULL)
        return false;
    plan = plan_event(d, &d->event, deadline);
    return plan.action == PLAN_SYNC && type_history_exceeds(store_type(state, d, &plan), left);
}

enum status store(struct db *db, struct store_state *state, struct delivery *d)
{
    int64_t deadline = deadline_of(d);
    enum status status;

    if (d->queued && is_overdue(state, d, deadline)) {
        d->db_error = "no time left after slow deliveries in the same batch";
        return ST_DB_TIMEOUT;
    }
    db_until(db, deadline);
    for (;;) {
        bool pause = true;

        d->tries++;
        status = try_store(db, state, d);
        if (!try_again(state, d, status, deadline) ||
            (d->limits != NULL && !d->limits->allows_retry(d->limits->self, &pause)))
            break;
        if (pause)
            clock_jitter(JITTER_LOW_MS, JITTER_HIGH_MS, deadline);
    }
    d->db_error = status == ST_OK || status == ST_SIG_REUSED ? "" : db_error(db);
    return status;
}
