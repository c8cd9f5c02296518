/* Round trips, statements and commits are most of what a request costs, and after an outage many
 * requests arrive at once. A batch puts them into as few statements as it can, and sends those in
 * one round trip. If a statement fails, each of its requests gets one of its own, so a failure
 * harms no other request. A batch that turns slow is given up. If the requests need look-ups
 * first, they share those round trips too.
 *
 * Each statement is a transaction. It locks all its receipts in key order, and then the objects of
 * its events in the order of their ids, so batches, lists and single requests cannot deadlock. */
#include "inbox/batch.h"

#include "common/clock.h"
#include "duplicates.h"
#include "inbox/objects.h"
#include "inbox/pipeline.h"
#include "inbox/receipt_key.h"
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
    struct event element; /* the only event of a list, which the item owns */
    struct event event;   /* a shallow copy of that or of the request's event, which gets the key */
    struct plan plan;
    struct type_record *type; /* NULL: no handler runs */
    const char *object;       /* the id of the object that its handler locks, or "" */
    bool may_be_slow;         /* it runs a function by itself, or locks an ordered forward */
    bool stays;               /* the batch runs its statement */
    struct receive_item item;
};

static void batch_item_release(struct batch_item *b)
{
    event_release(&b->element);
}

/* Returns whether the request has one event that suits a batch, and then fills in that event, its
 * plan and its type. b must be zeroed, and be released in either case. */
static bool plan_batched(struct store_state *state, const struct request *r, struct batch_item *b)
{
    const struct event_source *list = &r->elements;

    if (list->get != NULL && (list->count != 1 || list->get(list->self, 0, &b->element) != ST_OK))
        return false;
    b->event = list->get != NULL ? b->element : r->event;
    if (!store_suits_batch(r, &b->event))
        return false;
    b->plan = plan_event(r, &b->event, clock_ms() + BATCH_MS);
    b->type = plan_history(&b->plan, state, r, &b->event);
    return true;
}

int batch_room(struct store_state *state, const struct request *r)
{
    SCOPED(batch_item) b = {0};

    if (!plan_batched(state, r, &b))
        return 1;
    if (b.type == NULL || b.type->binding == BINDING_NONE)
        return DB_BATCH_MAX;
    if (type_history_is_bound(b.type))
        return type_history_room(b.type);
    return type_history_is_new(b.type) && b.plan.handler != NULL ? UNTRIED_ROOM : 1;
}

/* Completes an item whose key has been chosen. Returns false without memory. */
static bool describe(struct batch_item *b)
{
    const bool locks_object =
        b->type != NULL && (b->plan.handler != NULL || b->type->binding == BINDING_SHARED);
    struct receipt receipt;

    if (request_receipt(b->request, &receipt) != ST_OK)
        return false;
    receipt_key_apply(b->request, 0, &b->event);
    receipt.event = &b->event;
    plan_item(&b->plan, &receipt, &b->item);
    b->object = locks_object && !receipt.ordered ? pipeline_object(&b->event) : "";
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
    /* A statement leaves out several events that fire a trigger. Later ones would overtake them. */
    b->item.fires_trigger = b->type != NULL && (b->type->fires_trigger ||
                                                (b->item.receipt.ordered && !b->type->was_batched));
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
    int last_slow = count;

    for (int i = 0; i < count; i++) {
        items[i] = &all[i]->item;
        items[i]->statement = pipeline_first_fit(items, i, all[i]->may_be_slow ? last_slow : 0);
        if (all[i]->may_be_slow)
            last_slow = items[i]->statement;
    }
    qsort(all, (size_t)count, sizeof(struct batch_item *), compare_items);
}

/* Copies of one event all wait for the same receipt, so giving up early would help none of them. */
static struct db_limits limits_of(struct batch_item *const *all, int count)
{
    struct db_limits limits = {.statement_ms = BATCH_MS};

    for (int i = 0; i < count; i++) {
        const struct request *r = all[i]->request;
        bool copy = strcmp(all[i]->event.id, all[0]->event.id) == 0;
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
    struct receive_result *result = &b->request->result;

    b->request->stored = true;
    b->request->ran_separately =
        b->item.functions != FUNCTIONS_NONE || item_needs_own_statement(&b->item);
    b->request->tries = 1;
    item_result(&b->item, result);
    result->elements = b->request->elements.count;
    result->duplicates = result->elements > 0 && result->outcome == OUTCOME_DUPLICATE;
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
            all[i]->type->was_batched = true;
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

static enum status look_up(struct db *db, struct batch_item *const *all, int count)
{
    struct request *requests[DB_BATCH_MAX];
    int n = 0;

    for (int i = 0; i < count; i++) {
        if (store_needs_lookup(all[i]->request, &all[i]->event))
            requests[n++] = all[i]->request;
    }
    if (n == 0)
        return ST_OK;
    TRY(db_ready(db));
    return store_look_up(db, limits_of(all, count).statement_ms, requests, n);
}

/* Returns whether an ordered event would overtake an earlier request that is to be stored alone. */
static bool overtakes(const struct batch_item *first, const struct batch_item *b)
{
    for (const struct batch_item *other = first; b->item.receipt.ordered && other < b; other++) {
        if (!other->stays && !other->request->stored)
            return true;
    }
    return false;
}

/* first begins the array of all items, in the order of arrival. all lists those that suit a batch.
 */
static bool store_items(struct db *db, const struct store_state *state,
                        const struct batch_item *first, struct batch_item **all, int count)
{
    int n = 0;

    db_until(db, deadline_of(all, count));
    if (look_up(db, all, count) != ST_OK)
        return false;
    for (int i = 0; i < count; i++) {
        if (!describe(all[i]))
            return false;
    }
    if (state->duplicates == STORM && !count_duplicates(db, all, count))
        return false;
    for (int i = 0; i < count; i++) {
        all[i]->stays = !all[i]->request->stored && !overtakes(first, all[i]) && prepare(all[i]);
        if (all[i]->stays)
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

/* Returns whether the i-th request must wait until an earlier one has been stored. */
static bool follows_another(struct request *const *all, int i)
{
    for (int earlier = 0; earlier < i; earlier++) {
        if (objects_are_same(all[earlier], all[i]))
            return true;
    }
    return false;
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
        items[i].request = all[i];
        if (!follows_another(all, i) && plan_batched(state, all[i], &items[i]))
            order[n++] = &items[i];
    }
    db_obey_read_only(db, true);
    if (n > 0)
        went_well = store_items(db, state, items, order, n);
    db_obey_read_only(db, false);
    if (db_connected(db))
        state->down_since = 0;
    for (int i = 0; i < count; i++)
        batch_item_release(&items[i]);
    free(items);
    return went_well;
}
