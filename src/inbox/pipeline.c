#include "inbox/pipeline.h"

#include "postgres/wake.h"
#include "provider/field.h"

#include <stdlib.h>
#include <string.h>

const char *pipeline_object(const struct event *event)
{
    const char *id;

    return field_text_at(event->doc, "data.object.id", EVENT_NAME_MAX, &id) == FIELD_OK ? id : "";
}

static int compare_keys(const void *a, const void *b)
{
    const struct event_key *x = a, *y = b;
    int order = strcmp(x->id, y->id);

    if (order == 0)
        order = strcmp(x->endpoint, y->endpoint);
    return order != 0 ? order : x->index - y->index;
}

void pipeline_sort_keys(struct event_key *keys, int count)
{
    qsort(keys, (size_t)count, sizeof(*keys), compare_keys);
}

int pipeline_work_for(const struct event_progress *event, enum action action)
{
    int whom = 0;

    if (!event->stored)
        return 0;
    if (event->forwarded || event->outcome == OUTCOME_PROCESSED) /* a handler may write messages */
        whom |= WAKE_DISPATCHERS;
    if (event->outcome == OUTCOME_ACCEPTED && (event->awaits_attempt || action == ACTION_FAIL))
        whom |= WAKE_WORKERS;
    return whom;
}

static bool fits(struct receive_item *const *items, int i, int statement)
{
    for (int other = 0; other < i; other++) {
        if (items[other]->statement == statement && !items_can_share(items[other], items[i]))
            return false;
    }
    return true;
}

int pipeline_first_fit(struct receive_item *const *items, int i, int from)
{
    while (!fits(items, i, from))
        from++;
    return from;
}

/* The statements of one round trip. */
struct pipeline {
    int count;
    struct db_statement bound[DB_BATCH_MAX];
    struct db_rows *rows[DB_BATCH_MAX];
    struct statement statements[]; /* room for one for each item */
};

/* Binds the items from first to before end as the next statement. */
static enum status bind_items(struct pipeline *p, struct receive_item *const *items, int first,
                              int end)
{
    struct statement *statement = &p->statements[p->count];
    struct event_key keys[DB_BATCH_MAX] = {{0}};

    for (int i = first; i < end; i++)
        keys[i - first] =
            (struct event_key){items[i]->receipt.event->id, items[i]->receipt.endpoint, i};
    pipeline_sort_keys(keys, end - first);
    for (int i = 0; i < end - first; i++)
        statement_add(statement, items[keys[i].index], keys[i].index + 1);
    return statement_bind(statement, items[first], &p->bound[p->count++]);
}

static enum status bind_statements(struct pipeline *p, struct receive_item *const *items, int count)
{
    for (int first = 0, end = 1; first < count; first = end++) {
        while (end < count && items[end]->statement == items[first]->statement)
            end++;
        TRY(bind_items(p, items, first, end));
    }
    return ST_OK;
}

/* Reads the results of the first statements into their items, and returns how many those are. */
static int read_rows(struct db *db, struct pipeline *p, int statements,
                     struct receive_item *const *items)
{
    int count = 0, whom = 0;

    for (int s = 0; s < statements; s++) {
        for (int i = 0; i < db_rows_count(p->rows[s]); i++) {
            struct receive_item *item = items[statement_place(p->rows[s], i) - 1];

            item->progress = statement_progress(p->rows[s], i);
            whom |= pipeline_work_for(&item->progress, item->action);
        }
        count += p->statements[s].events.rows;
        db_rows_free(p->rows[s]);
    }
    wake_send(db, whom);
    return count;
}

enum status pipeline_commit(struct db *db, const struct db_limits *limits,
                            struct receive_item *const *items, int count, bool shares_commit,
                            int *committed)
{
    struct pipeline *p = calloc(1, sizeof(*p) + (size_t)count * sizeof(struct statement));
    enum status status;
    int confirmed = 0;

    *committed = 0;
    if (p == NULL)
        return ST_NOMEM;
    status = bind_statements(p, items, count);
    if (status == ST_OK)
        status =
            db_transactions(db, limits, p->bound, p->count, shares_commit, p->rows, &confirmed);
    *committed = read_rows(db, p, confirmed, items);
    for (int s = 0; s < p->count; s++)
        statement_release(&p->statements[s]);
    free(p);
    return status;
}
