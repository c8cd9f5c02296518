/* Round trips, statements and commits are most of what a request costs, and after an outage many
 * requests arrive at once. A batch puts them into as few statements as it can, and sends those in
 * one round trip. If a statement fails, each of its requests gets one of its own, so a failure
 * harms no other request. A batch that turns slow is given up.
 *
 * Each statement is a transaction. It locks all its receipts in key order, and then the objects of
 * its events in the order of their ids, so batches, lists and single requests cannot deadlock. */
#include "inbox/batch.h"

#include "common/clock.h"
#include "duplicates.h"
#include "inbox/pipeline.h"
#include "plan.h"
#include "postgres/db_read_only.h"

#include <stdlib.h>
#include <string.h>

enum {
    BATCH_MS = 1500,    /* for all round trips of a batch */
    BUDGET_SHARE = 3,   /* and at most this fraction of a request's time */
    STATEMENT_MS = 500, /* a slower event is stored alone, with more time */
    UNTRIED_ROOM = 2,   /* until it is known that no function replaces the handler in C */
    STORM = 16,         /* after so many consecutive duplicates, more are expected */
};

struct batch_item {
    struct request *request;
    struct plan plan;
    struct type_record *type; /* NULL: no handler runs */
    const char *object;       /* the id of the object that its handler locks, or "" */
    bool may_be_slow;         /* it runs a function by itself, or locks an ordered forward */
    struct receive_item item;
};

/* Returns whether the request needs no query besides its statement, and then its plan. */
static bool plan_batched(const struct request *r, struct plan *plan)
{
    if (!store_takes_one_statement(r))
        return false;
    *plan = plan_event(r, &r->event, clock_ms() + BATCH_MS);
    return true;
}

int batch_room(struct store_state *state, const struct request *r)
{
    const struct type_record *type;
    struct plan plan;

    if (!plan_batched(r, &plan))
        return 1;
    type = plan_history(&plan, state, r);
    if (type == NULL || type->binding == BINDING_NONE)
        return DB_BATCH_MAX;
    if (type_history_is_bound(type))
        return type_history_room(type);
    return type_history_is_new(type) && plan.handler != NULL ? UNTRIED_ROOM : 1;
}

/* Returns whether the request can be in a batch, and then fills b. */
static bool describe(struct store_state *state, struct request *r, struct batch_item *b)
{
    struct receipt receipt;
    bool locks_object;

    if (!plan_batched(r, &b->plan) || request_receipt(r, &receipt) != ST_OK)
        return false;
    plan_item(&b->plan, &receipt, &b->item);
    b->request = r;
    b->type = plan_history(&b->plan, state, r);
    locks_object =
        b->type != NULL && (b->plan.handler != NULL || b->type->binding == BINDING_SHARED);
    b->object = locks_object ? pipeline_object(&r->event) : "";
    return true;
}

/* Returns whether the item stays in the batch. A function runs here only if it is known to be
 * quick, and never while an ordered forward holds its lock (see receive_auto). */
static bool prepare(struct batch_item *b)
{
    bool bound = b->type != NULL && type_history_is_bound(b->type);

    if (bound && (b->item.receipt.ordered || type_history_room(b->type) == 1))
        return false;
    b->item.functions = bound ? functions_for(b->type->binding) : FUNCTIONS_NONE;
    b->item.fires_trigger = b->type != NULL && b->type->fires_trigger;
    b->may_be_slow = b->item.functions == FUNCTIONS_ANY || b->item.receipt.ordered;
    return item_prepare(&b->item) == ST_OK && !item_parks(&b->item);
}

static int compare_items(const void *a, const void *b)
{
    const struct batch_item *x = *(struct batch_item *const *)a,
                            *y = *(struct batch_item *const *)b;
    int order = x->item.statement - y->item.statement;

    if (order == 0)
        order = strcmp(x->object, y->object);
    return order != 0 ? order : (x > y) - (x < y);
}

/* Puts each item into the first statement that it fits in, and sorts the items by statement and
 * object. Those that may be slow come last, in the order of their arrival. */
static void form_statements(struct batch_item **all, int count)
{
    struct receive_item *items[DB_BATCH_MAX];

    for (int i = 0; i < count; i++) {
        items[i] = &all[i]->item;
        items[i]->statement = pipeline_first_fit(items, i, all[i]->may_be_slow ? count + i : 0);
    }
    qsort(all, (size_t)count, sizeof(struct batch_item *), compare_items);
}

/* Copies of one event all wait for the same receipt, so giving up early would help none of them. */
static struct db_limits limits_of(struct batch_item *const *all, int count)
{
    struct db_limits limits = {.statement_ms = BATCH_MS};

    for (int i = 0; i < count; i++) {
        const struct request *r = all[i]->request;
        bool copy = strcmp(r->event.id, all[0]->request->event.id) == 0;
        int most = copy && !all[i]->may_be_slow ? BATCH_MS : STATEMENT_MS;

        if (all[i]->plan.mode == PLAN_AUTO && r->endpoint->deadline_ms < most)
            most = r->endpoint->deadline_ms;
        if (most < limits.statement_ms)
            limits.statement_ms = most;
    }
    return limits;
}

/* Returns the clock_ms at which the batch ends. It may use only a share of any request's time,
 * because a request that it does not commit starts again. */
static int64_t deadline_of(struct batch_item *const *all, int count)
{
    int ms = BATCH_MS;

    for (int i = 0; i < count; i++) {
        int share = all[i]->request->endpoint->budget_ms / BUDGET_SHARE;

        if (share < ms)
            ms = share;
    }
    return clock_ms() + ms;
}

static void mark_stored(const struct batch_item *b)
{
    b->request->stored = true;
    b->request->ran_separately =
        b->item.functions != FUNCTIONS_NONE || item_needs_own_statement(&b->item);
    b->request->tries = 1;
    item_result(&b->item, &b->request->result);
}

/* Runs one round trip. *committed counts the items before the transaction that failed. */
static enum status commit_items(struct db *db, const struct db_limits *limits,
                                struct batch_item *const *all, int count, int *committed)
{
    struct receive_item *items[DB_BATCH_MAX];
    enum status status;

    for (int i = 0; i < count; i++)
        items[i] = &all[i]->item;
    *committed = 0;
    TRY(db_ready(db));
    status = pipeline_commit(db, limits, items, count, false, committed);
    for (int i = 0; i < *committed; i++) {
        if (items[i]->progress.stored)
            mark_stored(all[i]);
        if (all[i]->type != NULL) {
            type_history_applied(all[i]->type, &items[i]->progress.run);
            all[i]->type->fires_trigger = items[i]->progress.fires_trigger;
        }
    }
    return status;
}

/* Gives each item of the first statement a statement of its own. Returns how many it had. */
static int split_statement(struct batch_item *const *all, int count)
{
    int n = 1;

    for (; n < count && all[n]->item.statement == all[0]->item.statement; n++)
        all[n]->item.statement = -n; /* a number that no neighbour has */
    return n;
}

/* Leaves out each item that fails, and gives up at the first timeout. Returns false if a statement
 * with several items failed, or after a timeout: a type's history does not show slow triggers. */
static bool commit_all(struct db *db, struct batch_item *const *all, int count)
{
    const struct db_limits limits = limits_of(all, count);
    bool went_well = true;

    for (int at = 0, committed; at < count;) {
        enum status status = commit_items(db, &limits, all + at, count - at, &committed);

        at += committed;
        if (at == count)
            break;
        if (!db_connected(db) || status == ST_DB_TIMEOUT)
            return false;
        if (split_statement(all + at, count - at) > 1)
            went_well = false;
        else
            at++;
    }
    return went_well;
}

/* Returns false if the session was lost, or the time is up. */
static bool count_duplicates(struct db *db, struct batch_item *const *all, int count)
{
    int statement_ms = limits_of(all, count).statement_ms;
    struct receive_item *items[DB_BATCH_MAX];
    enum status status;

    for (int i = 0; i < count; i++)
        items[i] = &all[i]->item;
    status = db_ready(db);
    if (status == ST_OK)
        status = duplicates_count_plain(db, statement_ms, items, count);
    for (int i = 0; i < count; i++) {
        if (all[i]->item.progress.stored)
            mark_stored(all[i]);
        if (all[i]->item.progress.stored && all[i]->type != NULL)
            type_history_duplicate(all[i]->type);
    }
    return db_connected(db) && status != ST_DB_TIMEOUT;
}

static bool store_items(struct db *db, const struct store_state *state, struct batch_item **all,
                        int count)
{
    int n = 0;

    db_until(db, deadline_of(all, count));
    if (state->duplicates == STORM && !count_duplicates(db, all, count))
        return false;
    for (int i = 0; i < count; i++) {
        if (!all[i]->request->stored && prepare(all[i]))
            all[n++] = all[i];
    }
    form_statements(all, n);
    return n < 2 || commit_all(db, all, n);
}

void batch_note_result(struct store_state *state, const struct request *r)
{
    if (r->reply->status != ST_OK || r->result.outcome != OUTCOME_DUPLICATE || r->result.other_body)
        state->duplicates = 0;
    else if (state->duplicates < STORM)
        state->duplicates++;
}

bool batch_helps(const struct store_state *state, int count)
{
    return count > 1 || state->duplicates == STORM;
}

bool batch_store(struct db *db, struct store_state *state, struct request *const *all, int count)
{
    struct batch_item *items = calloc((size_t)count, sizeof(*items));
    struct batch_item *order[DB_BATCH_MAX] = {NULL};
    bool went_well = true;
    int n = 0;

    if (items == NULL)
        return true;
    for (int i = 0; i < count && n < DB_BATCH_MAX; i++) {
        if (describe(state, all[i], &items[i]))
            order[n++] = &items[i];
    }
    db_obey_read_only(db, true);
    if (n > 0)
        went_well = store_items(db, state, order, n);
    db_obey_read_only(db, false);
    if (db_connected(db))
        state->down_since = 0;
    free(items);
    return went_well;
}
