#include "inbox/digest_claim.h"

#include <stdlib.h>
#include <string.h>

struct claimant {
    struct request *request;
    struct digest_claim claim;
};

/* Requests that claim the same digest keep their order. */
static int compare_claimants(const void *a, const void *b)
{
    const struct claimant *x = *(struct claimant *const *)a, *y = *(struct claimant *const *)b;
    const int order = memcmp(x->claim.order, y->claim.order, sizeof(x->claim.order));

    return order != 0 ? order : (x > y) - (x < y);
}

static enum status run_claims(struct db *db, int statement_ms, const struct digest_kind *kind,
                              struct claimant **claimants, int count)
{
    const struct db_limits limits = {.statement_ms = statement_ms, .planned_once = true};
    struct db_statement statements[DB_BATCH_MAX] = {{0}};
    struct db_rows *rows[DB_BATCH_MAX];
    enum status status = ST_OK;

    qsort(claimants, (size_t)count, sizeof(struct claimant *), compare_claimants);
    for (int i = 0; i < count; i++)
        statements[i] = (struct db_statement){claimants[i]->claim.sql, &claimants[i]->claim.params};
    TRY(db_batch(db, &limits, statements, count, rows));
    for (int i = 0; i < count; i++) {
        if (status == ST_OK)
            status = kind->read(claimants[i]->request, rows[i]);
        db_rows_free(rows[i]);
    }
    return status;
}

static enum status describe_and_run(struct db *db, int statement_ms, const struct digest_kind *kind,
                                    struct claimant *all, int count)
{
    struct claimant *claimants[DB_BATCH_MAX] = {NULL};
    int n = 0;

    for (int i = 0; i < count; i++) {
        TRY(kind->describe(all[i].request, &all[i].claim));
        if (all[i].claim.sql != NULL)
            claimants[n++] = &all[i];
    }
    return n == 0 ? ST_OK : run_claims(db, statement_ms, kind, claimants, n);
}

enum status digests_claim(struct db *db, int statement_ms, const struct digest_kind *kind,
                          struct request *const *requests, int count)
{
    struct claimant all[DB_BATCH_MAX];
    enum status status;

    for (int i = 0; i < count; i++)
        all[i] = (struct claimant){.request = requests[i]};
    status = describe_and_run(db, statement_ms, kind, all, count);
    for (int i = 0; i < count; i++)
        buf_release(&all[i].claim.values);
    return status;
}
