#include "inbox/pipeline.h"

#include "conf/tenant.h"
#include "postgres/wake.h"
#include "provider/field.h"

#include <stdlib.h>
#include <string.h>

/* Appends the parameters from $first to $last as a row. */
static void add_row(struct db_arrays *arrays, const struct db_params *params, int first, int last)
{
    struct db_params row = *params;

    row.count = last;
    db_arrays_add(arrays, &row, first - 1);
}

void item_arrays_add(struct item_arrays *arrays, const struct receive_item *item)
{
    add_row(&arrays->events, &item->params, PARAM_PROVIDER + 1,
            arrays->is_list ? PARAM_REQUEST - 1 : PARAM_REQUEST);
    add_row(&arrays->effects, &item->params, PARAM_RULES + 1, item->last_of_effect);
    add_row(&arrays->states, &item->params, PARAM_LAST_OF_EFFECT + 1, PARAM_OLDER_ID);
    arrays->needs.binding |= item->needs.binding;
    arrays->needs.renamed |= item->needs.renamed;
    arrays->needs.older_id |= item->needs.older_id;
    arrays->needs.forward |= item->needs.forward;
    if (item->needs.effect != NULL)
        arrays->needs.effect = item->needs.effect;
}

void item_arrays_release(struct item_arrays *arrays)
{
    db_arrays_release(&arrays->events);
    db_arrays_release(&arrays->effects);
    db_arrays_release(&arrays->states);
}

static enum status bind_arrays(struct item_arrays *arrays, const struct receipt *common)
{
    struct db_params *params = &arrays->params;
    enum status status;

    params->count = 0;
    db_text(params, common->provider);
    status = db_arrays_bind(&arrays->events, params);
    if (arrays->is_list)
        db_json(params, common->request, 0);
    db_json(params, common->forwards ? common->rules : NULL, 0);
    if (status == ST_OK)
        status = db_arrays_bind(&arrays->effects, params);
    statement_pad_effect(params);
    return status == ST_OK ? db_arrays_bind(&arrays->states, params) : status;
}

void pipeline_wake(struct db *db, struct db_rows *const *rows, int count)
{
    int whom = 0;

    for (int n = 0; n < count; n++) {
        for (int i = 0; i < db_rows_count(rows[n]) && whom != WAKE_ALL; i++) {
            struct receive_row row = receive_row(rows[n], i);

            if (row.forward || row.outcome == OUTCOME_PROCESSED) /* a handler may write messages */
                whom |= WAKE_DISPATCHERS;
            else if (row.outcome == OUTCOME_ACCEPTED && !row.paused)
                whom |= WAKE_WORKERS;
        }
    }
    wake_send(db, whom);
}

enum status pipeline_commit_list(struct db *db, const struct receipt *common,
                                 struct item_arrays *list, struct db_rows **rows)
{
    static const struct db_limits until_deadline = {.by_index = true};
    const char *sql = statement_text(INPUT_LIST, &list->needs);
    enum status status;

    *rows = NULL;
    if (sql == NULL || bind_arrays(list, common) != ST_OK)
        return ST_NOMEM;
    status = db_transaction(db, &until_deadline, sql, &list->params, rows);
    if (status == ST_OK)
        pipeline_wake(db, rows, 1);
    return status;
}

const char *pipeline_object(const struct event *event)
{
    const char *id;

    return field_text_at(event->doc, "data.object.id", EVENT_NAME_MAX, &id) == FIELD_OK ? id : "";
}

/* Only the built-in effect is written for arrays. */
static bool fits_arrays(const struct receive_item *item)
{
    return !item->needs.update && !item->needs.call;
}

/* An upsert cannot change a row twice, so neither receipt nor invoice may be the same. */
static bool can_share_statement(const struct receive_item *a, const struct receive_item *b)
{
    const int invoice = PARAM_RULES; /* the index of $11 */

    if (!fits_arrays(a) || !fits_arrays(b) ||
        !tenant_same_section(a->receipt.endpoint, b->receipt.endpoint) ||
        a->receipt.forwards != b->receipt.forwards ||
        strcmp(a->receipt.event->id, b->receipt.event->id) == 0)
        return false;
    return a->needs.effect == NULL || b->needs.effect == NULL ||
           strcmp(a->params.value[invoice], b->params.value[invoice]) != 0;
}

/* Returns how many of the first items go into one statement. Taking only neighbours keeps the order
 * in which rows are locked. */
static int count_neighbours(struct receive_item *const *items, int count)
{
    for (int n = 1; n < count; n++) {
        for (int earlier = 0; earlier < n; earlier++) {
            if (!can_share_statement(items[earlier], items[n]))
                return n;
        }
    }
    return count > 1 ? count : 1;
}

/* The statements of one round trip. */
struct pipeline {
    int count, shared; /* statements: all, and those of the first transaction */
    struct db_statement statements[DB_BATCH_MAX];
    struct item_arrays *arrays[DB_BATCH_MAX]; /* NULL for a statement with one item */
    int items[DB_BATCH_MAX];                  /* how many each statement has */
};

static enum status add_statement(struct pipeline *p, struct receive_item *const *items, int count)
{
    const struct receipt *common = &items[0]->receipt;
    struct db_statement *statement = &p->statements[p->count];
    struct item_arrays *arrays = count > 1 ? calloc(1, sizeof(*arrays)) : NULL;

    p->arrays[p->count] = arrays;
    p->items[p->count++] = count;
    *statement = (struct db_statement){items[0]->sql, &items[0]->params};
    if (arrays == NULL)
        return count > 1 ? ST_NOMEM : ST_OK;
    for (int i = 0; i < count; i++)
        item_arrays_add(arrays, items[i]);
    statement->sql = statement_text(INPUT_BATCH, &arrays->needs);
    statement->params = &arrays->params;
    return statement->sql == NULL ? ST_NOMEM : bind_arrays(arrays, common);
}

enum status pipeline_commit(struct db *db, const struct db_limits *limits,
                            struct receive_item *const *items, int count, int shared,
                            int *committed)
{
    struct db_rows *rows[DB_BATCH_MAX];
    struct pipeline p = {0};
    enum status status = ST_OK;
    int confirmed = 0;

    for (int i = 0; status == ST_OK && i < count; i += p.items[p.count - 1]) {
        status = add_statement(&p, items + i, count_neighbours(items + i, shared - i));
        p.shared += i < shared;
    }
    if (status == ST_OK)
        status = db_transactions(db, limits, p.statements, p.count, p.shared, rows, &confirmed);
    pipeline_wake(db, rows, confirmed);
    *committed = 0;
    for (int n = 0; n < confirmed; n++) {
        for (int i = 0; i < p.items[n]; i++)
            item_read(items[(*committed)++], rows[n]);
        db_rows_free(rows[n]);
    }
    for (int n = 0; n < p.count; n++) {
        if (p.arrays[n] != NULL)
            item_arrays_release(p.arrays[n]);
        free(p.arrays[n]);
    }
    return status;
}
