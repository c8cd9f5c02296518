#include "round.h"

#include "receipt_sql.h"

#include <stdlib.h>

struct round {
    int count, shared; /* statements: all, and those of the first transaction */
    struct db_statement statements[DB_BATCH_MAX];
    struct receipt_batch *batches[DB_BATCH_MAX];
    int spans[DB_BATCH_MAX]; /* pieces in each statement */
};

static bool joins(struct piece *const *pieces, int i)
{
    bool fits = pieces[0]->sql == NULL && pieces[i]->sql == NULL && !pieces[i]->separate;

    for (int other = 0; fits && other < i; other++)
        fits = receipt_batch_compatible(&pieces[other]->event, &pieces[i]->event);
    return fits;
}

/* Adds a statement for the first pieces. It takes only neighbours, which keeps the lock order. */
static enum status add_statement(struct round *round, struct piece *const *pieces, int count)
{
    struct batch_event *events[DB_BATCH_MAX] = {&pieces[0]->event};
    int n = round->count++, span = 1;

    for (; span < count && joins(pieces, span); span++)
        events[span] = &pieces[span]->event;
    round->spans[n] = span;
    round->shared += !pieces[0]->separate;
    if (pieces[0]->sql != NULL) {
        round->statements[n] = (struct db_statement){pieces[0]->sql, &pieces[0]->event.row};
        return ST_OK;
    }
    round->batches[n] = calloc(1, sizeof(struct receipt_batch));
    if (round->batches[n] == NULL)
        return ST_NOMEM;
    return receipt_batch_statement(round->batches[n], events, span, &round->statements[n]);
}

static void read_result(const struct db_rows *rows, const struct piece *piece)
{
    struct delivery *d = piece->delivery;

    if (piece->sql == NULL) {
        d->stored = receipt_batch_stored(rows, &piece->event, &d->result.outcome);
    } else if (db_rows_count(rows) > 0) {
        d->stored = true;
        d->result.outcome = apply_outcome(rows);
        d->result.other_body = apply_other_body(rows);
        d->result.binding = apply_binding(rows);
    }
    d->tries = d->stored;
    d->declined = !d->stored;
    if (d->stored && piece->type != NULL)
        type_history_applied(piece->type, &d->result.binding);
}

enum status round_run(struct db *db, const struct db_limits *limits, struct piece *const *pieces,
                      int count, int *done)
{
    struct db_rows *rows[DB_BATCH_MAX];
    struct round round = {0};
    enum status status = db_ready(db);
    int committed = 0;

    for (int i = 0; status == ST_OK && i < count; i += round.spans[round.count - 1])
        status = add_statement(&round, pieces + i, count - i);
    if (status == ST_OK)
        status = db_transactions(db, limits, round.statements, round.count, round.shared, rows,
                                 &committed);
    *done = 0;
    for (int n = 0; n < committed; n++) {
        for (int i = 0; i < round.spans[n]; i++)
            read_result(rows[n], pieces[(*done)++]);
        db_rows_free(rows[n]);
    }
    for (int n = 0; n < round.count; n++) {
        if (round.batches[n] != NULL)
            receipt_batch_release(round.batches[n]);
        free(round.batches[n]);
    }
    return status;
}

/* Sets up no INSERT, trigger or effect. As a join with arrays, its lock order would be the
 * planner's. */
/* clang-format off */
static const char count_sql[] =
    "UPDATE webhook_inbox AS w SET deliveries = deliveries + 1, last_delivery_at = now()\n"
    " WHERE provider = $1 AND endpoint = $2 AND event_id = $3\n"
    "   AND NOT " BODY_DIFFERS("$4", "$5", "$6") "\n"
    "RETURNING 1";
/* clang-format on */

enum status round_count_duplicates(struct db *db, const struct db_limits *limits,
                                   struct piece *const *pieces, int count)
{
    const struct db_limits by_index = {.statement_ms = limits->statement_ms, .by_index = true};
    struct db_statement statements[DB_BATCH_MAX] = {{0}};
    struct db_rows *rows[DB_BATCH_MAX];
    enum status status = db_ready(db);

    for (int i = 0; i < count; i++) {
        struct receipt receipt = pieces[i]->event.receipt;

        receipt.forwards = false; /* binds $5 as jsonb */
        receipt_bind(&pieces[i]->event.row, &receipt);
        statements[i] = (struct db_statement){count_sql, &pieces[i]->event.row};
    }
    if (status == ST_OK)
        status = db_batch(db, &by_index, statements, count, rows);
    for (int i = 0; status == ST_OK && i < count; i++) {
        struct delivery *d = pieces[i]->delivery;

        if (db_rows_count(rows[i]) > 0) {
            d->stored = true;
            d->tries = 1;
            d->result.outcome = OUTCOME_DUPLICATE;
            if (pieces[i]->type != NULL)
                type_history_duplicate(pieces[i]->type);
        }
        db_rows_free(rows[i]);
    }
    return status;
}
