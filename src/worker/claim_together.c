/* Works several receipts in one round trip. A commit is most of what a receipt costs, so receipts
 * also share the transaction, unless a binding needs its own. What is not committed here is worked
 * alone: so a failure counts against no other receipt. */
#include "worker/claim.h"

#include "provider/field.h"

#include <stdlib.h>
#include <string.h>

/* Time limits of each receipt: sixteen receipts take less than a second, so that a stop does not
 * wait longer. A slower receipt gets more time when worked alone. */
static const struct db_limits limits = {.statement_ms = CLAIM_SHORT_MS, .lock_ms = 50};

struct piece {
    int place;
    bool bound;
    const char *about; /* the id of the event's object */
    struct event event;
    struct apply_input what;
    struct db_params params;
    const char *sql;
};

/* Sorts by object: all processes lock objects in the same order, so no deadlock arises. */
static int compare_claims(const void *a, const void *b)
{
    const struct piece *x = *(struct piece *const *)a, *y = *(struct piece *const *)b;
    int order = strcmp(x->about, y->about);

    return order != 0 ? order : x->place - y->place;
}

static enum status prepare_claims(const struct claims *claims, int from, int count,
                                  struct piece *pieces)
{
    enum status status = ST_OK;

    for (int i = 0; status == ST_OK && i < count; i++) {
        struct piece *p = &pieces[i];

        p->place = i;
        p->bound = claim_is_bound(claims, from + i);
        status = claim_restore(claims, from + i, &p->event, &p->what);
        if (status == ST_OK)
            status = apply_statement(&p->what, &p->params, &p->sql);
        if (field_text_at(p->event.doc, "data.object.id", EVENT_NAME_MAX, &p->about) != FIELD_OK)
            p->about = "";
    }
    return status;
}

static void run_claims(struct db *db, struct piece *pieces, int count, bool shared, bool *done,
                       enum outcome *outcome)
{
    struct db_statement statements[DB_BATCH_MAX];
    struct db_rows *rows[DB_BATCH_MAX];
    struct piece *order[DB_BATCH_MAX] = {NULL};
    int64_t deadline = db_within(db, count * limits.statement_ms + CLAIM_GRACE_MS);
    int committed = 0;
    bool keeps_order = false;

    for (int i = 0; i < count; i++) {
        order[i] = &pieces[i];
        keeps_order |= pieces[i].bound;
    }
    if (!keeps_order)
        qsort(order, (size_t)count, sizeof(struct piece *), compare_claims);
    for (int i = 0; i < count; i++)
        statements[i] = (struct db_statement){order[i]->sql, &order[i]->params};
    if (!shared)
        (void)!db_separately(db, &limits, statements, count, rows, &committed);
    else if (db_batch(db, &limits, statements, count, rows) == ST_OK)
        committed = count;
    db_until(db, deadline);
    for (int i = 0; i < count && i < committed; i++) {
        done[order[i]->place] = db_rows_count(rows[i]) > 0; /* none: perhaps bound meanwhile */
        outcome[order[i]->place] = apply_outcome(rows[i]);
        db_rows_free(rows[i]);
    }
}

/* Only neighbours are combined, so that no receipt overtakes a bound function. */
static int count_alike(const struct claims *claims, int i, int end)
{
    enum claim_kind kind = claim_kind(claims, i);
    int count = 1;

    while (kind != CLAIM_ALONE && count < DB_BATCH_MAX && i + count < end &&
           claim_kind(claims, i + count) == kind)
        count++;
    return count;
}

int process_together(struct db *db, const struct claims *claims, int i, int end, bool *done,
                     enum outcome *outcome)
{
    int count = count_alike(claims, i, end);
    struct piece *pieces = count > 1 ? calloc((size_t)count, sizeof(*pieces)) : NULL;

    memset(done, 0, sizeof(*done) * (size_t)count);
    if (pieces == NULL)
        return count;
    if (prepare_claims(claims, i, count, pieces) == ST_OK)
        run_claims(db, pieces, count, claim_kind(claims, i) == CLAIM_SHARED, done, outcome);
    for (int n = 0; n < count; n++)
        event_release(&pieces[n].event);
    free(pieces);
    return count;
}
