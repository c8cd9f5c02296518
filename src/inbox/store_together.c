/* Round trips, statements and commits are most of what a delivery costs, and after an outage many
 * deliveries come at once. If their common transaction fails, they are stored one by one, the quick
 * ones first: so a failure harms no other delivery. */
#include "inbox/store_together.h"

#include "common/clock.h"
#include "provider/field.h"
#include "round.h"
#include "unidentified.h"

#include <stdlib.h>
#include <string.h>

enum {
    ROUND_MS = 1500,
    STATEMENT_MS = 500, /* a slower event is stored alone, with more time */
    LOCK_MS = 50,       /* once a round has failed */
    TIMEOUTS_MAX = 3,   /* then the remaining deliveries need their time for themselves */
    UNTRIED_ROOM = 2,   /* until it is known that no function replaces the handler in C */
    STORM = 16,         /* after so many duplicates in a row, more are expected */
};

/* Sorts by object: all processes lock objects in the same order, so no deadlock arises. Separate
 * transactions follow in the order of arrival. */
static int compare_pieces(const void *a, const void *b)
{
    const struct piece *x = *(struct piece *const *)a, *y = *(struct piece *const *)b;
    int order = x->separate - y->separate;

    if (order == 0 && !x->separate) {
        order = strcmp(x->about, y->about);
        if (order == 0)
            order = strcmp(x->event.receipt.endpoint, y->event.receipt.endpoint);
        if (order == 0)
            order = strcmp(x->delivery->event.id, y->delivery->event.id);
    }
    return order != 0 ? order : (x > y) - (x < y);
}

struct type_record *store_type(struct store_state *state, const struct delivery *d,
                               const struct plan *plan)
{
    return plan_applies(plan)
               ? type_history_find(&state->types, d->endpoint->section, d->event.type)
               : NULL;
}

static bool is_bound(const struct type_record *type)
{
    return type != NULL && (type->kind == TYPE_BOUND || type->kind == TYPE_SHARED);
}

/* Returns whether the delivery needs no query before its statement, and its plan. */
static bool plan_batched(const struct store_state *state, const struct delivery *d,
                         struct plan *plan)
{
    if (state->old_schema || d->elements.get != NULL || unidentified(&d->event) ||
        d->signature.digest_len > 0 || conf_recurs(d->endpoint, d->event.type) ||
        (d->endpoint->has_tenants && !state->has_tenants))
        return false;
    *plan = plan_event(d, &d->event, clock_ms() + ROUND_MS);
    return plan->action != PLAN_PARK;
}

int store_together_room(struct store_state *state, const struct delivery *d)
{
    const struct type_record *type;
    struct plan plan;

    if (!plan_batched(state, d, &plan))
        return 1;
    type = store_type(state, d, &plan);
    if (type == NULL || type->kind == TYPE_UNBOUND)
        return DB_BATCH_MAX;
    if (is_bound(type))
        return type_history_room(type);
    return type->kind == TYPE_UNKNOWN && plan.handler != NULL ? UNTRIED_ROOM : 1;
}

/* A function never runs while the lock of an ordered forward is held: see receive_auto. */
static bool prepare_statement(struct piece *p)
{
    const struct receipt *receipt = &p->event.receipt;
    enum receive_part part = RECEIVE_IN_C;

    if (is_bound(p->type)) {
        if (receipt->ordered || type_history_room(p->type) == 1)
            return false;
        p->separate = p->type->kind == TYPE_BOUND;
        part = p->separate ? RECEIVE_ALL : RECEIVE_SHARED;
    }
    return receive_statement(receipt, p->event.plan.handler, part, &p->event.row, &p->sql) == ST_OK;
}

/* Returns whether the piece has a statement. The aggregates of ordered forwards are known only to
 * the database, so their locks cannot be sorted here. */
static bool choose_statement(struct piece *p)
{
    p->separate = p->event.receipt.ordered;
    if (is_bound(p->type) || p->delivery->test || !receipt_batch_takes(&p->event.plan))
        return p->type != NULL && prepare_statement(p);
    return receipt_batch_bind(&p->event) == ST_OK;
}

/* Returns whether the delivery can be stored with others, and then fills p. */
static bool prepare_piece(struct store_state *state, struct delivery *d, struct piece *p)
{
    struct batch_event *e = &p->event;
    bool locks_object;

    if (!plan_batched(state, d, &e->plan) || delivery_receipt(d, &e->receipt) != ST_OK)
        return false;
    p->delivery = d;
    p->type = store_type(state, d, &e->plan);
    locks_object = p->type != NULL && (e->plan.handler != NULL || p->type->kind == TYPE_SHARED);
    if (!locks_object ||
        field_text_at(d->event.doc, "data.object.id", EVENT_NAME_MAX, &p->about) != FIELD_OK)
        p->about = "";
    return true;
}

/* Copies of one event all wait for the same receipt, so giving up early would help none of them. */
static struct db_limits limits_of(struct piece *const *pieces, int count)
{
    struct db_limits limits = {.statement_ms = ROUND_MS};

    for (int i = 0; i < count; i++) {
        const struct delivery *d = pieces[i]->delivery;
        bool copy = strcmp(d->event.id, pieces[0]->delivery->event.id) == 0;
        int most = copy && !pieces[i]->separate ? ROUND_MS : STATEMENT_MS;

        if (pieces[i]->event.plan.action == PLAN_AUTO && d->endpoint->deadline_ms < most)
            most = d->endpoint->deadline_ms;
        if (most < limits.statement_ms)
            limits.statement_ms = most;
    }
    return limits;
}

/* Returns the clock_ms at which the first delivery has used half of its time. */
static int64_t halftime_of(struct piece *const *pieces, int count)
{
    int64_t first = INT64_MAX;

    for (int i = 0; i < count; i++) {
        const struct delivery *d = pieces[i]->delivery;
        int64_t half = d->began + d->endpoint->budget_ms / 2;

        if (half < first)
            first = half;
    }
    return first;
}

/* Leaves out each piece that fails. Returns false if the common transaction failed or any timed
 * out: a type's history does not show slow triggers. */
static bool run_pieces(struct db *db, struct piece *const *pieces, int count)
{
    struct db_limits limits = limits_of(pieces, count);
    bool held = true;
    int timeouts = 0;

    for (int at = 0, done; at < count && timeouts < TIMEOUTS_MAX;) {
        enum status status;

        db_until(db, clock_ms() + ROUND_MS);
        status = round_run(db, &limits, pieces + at, count - at, &done);
        at += done;
        if (at == count)
            break;
        if (!db_connected(db) || clock_left(halftime_of(pieces + at, count - at)) == 0)
            return false;
        timeouts += status == ST_DB_TIMEOUT;
        limits.lock_ms = LOCK_MS;
        if (pieces[at]->separate) {
            at++;
            continue;
        }
        held = false;
        for (int i = at; i < count; i++)
            pieces[i]->separate = true;
    }
    return held && timeouts == 0;
}

static bool store_pieces(struct db *db, const struct store_state *state, struct piece **pieces,
                         int count)
{
    int n = 0;

    if (state->duplicates == STORM) {
        const struct db_limits limits = limits_of(pieces, count);

        qsort(pieces, (size_t)count, sizeof(struct piece *), compare_pieces);
        db_until(db, clock_ms() + ROUND_MS);
        if (round_count_duplicates(db, &limits, pieces, count) != ST_OK && !db_connected(db))
            return false;
    }
    for (int i = 0; i < count; i++) {
        if (!pieces[i]->delivery->stored && choose_statement(pieces[i]))
            pieces[n++] = pieces[i];
    }
    qsort(pieces, (size_t)n, sizeof(struct piece *), compare_pieces);
    return n < 2 || run_pieces(db, pieces, n);
}

void store_together_note(struct store_state *state, const struct delivery *d)
{
    if (d->reply->status != ST_OK || d->result.outcome != OUTCOME_DUPLICATE || d->result.other_body)
        state->duplicates = 0;
    else if (state->duplicates < STORM)
        state->duplicates++;
}

bool store_together_helps(const struct store_state *state, int count)
{
    return count > 1 || state->duplicates == STORM;
}

bool store_together(struct db *db, struct store_state *state, struct delivery *const *all,
                    int count)
{
    struct piece *pieces = calloc((size_t)count, sizeof(*pieces));
    struct piece *order[DB_BATCH_MAX] = {NULL};
    bool held = true;
    int n = 0;

    if (pieces == NULL)
        return true;
    for (int i = 0; i < count && n < DB_BATCH_MAX; i++) {
        if (prepare_piece(state, all[i], &pieces[i]))
            order[n++] = &pieces[i];
    }
    if (n > 0)
        held = store_pieces(db, state, order, n);
    if (db_connected(db))
        state->down_since = 0;
    free(pieces);
    return held;
}
