#include "duplicates.h"

#include "inbox/redelivery.sql.h"

#include <stdlib.h>
#include <string.h>

static struct receive_row duplicate(bool other_body)
{
    return (struct receive_row){
        .stored = true, .outcome = OUTCOME_DUPLICATE, .other_body = other_body};
}

static int compare_keys(const void *a, const void *b)
{
    const struct receipt *x = &(*(struct receive_item *const *)a)->receipt,
                         *y = &(*(struct receive_item *const *)b)->receipt;
    int order = strcmp(x->event->id, y->event->id);

    return order != 0 ? order : strcmp(x->endpoint, y->endpoint);
}

/* Each item has a statement of its own, so that the receipts are locked in key order. In a join
 * with arrays, the planner would choose the order. */
enum status duplicates_count_plain(struct db *db, int statement_ms, struct receive_item **items,
                                   int count)
{
    const struct db_limits limits = {.statement_ms = statement_ms, .by_index = true};
    struct db_statement statements[DB_BATCH_MAX] = {{0}};
    struct db_rows *rows[DB_BATCH_MAX];
    enum status status;

    qsort(items, (size_t)count, sizeof(struct receive_item *), compare_keys);
    for (int i = 0; i < count; i++) {
        const struct receipt *receipt = &items[i]->receipt;
        const struct event *event = receipt->event;

        items[i]->arguments.count = 0;
        statements[i].sql = SQL_TEXT(plain_duplicate);
        statements[i].params =
            BIND(&items[i]->arguments, plain_duplicate, .provider = TEXT(receipt->provider),
                 .endpoint = TEXT(receipt->endpoint), .event_id = TEXT(event->id),
                 .event_type = TEXT(event->type), .payload = JSON(event->text),
                 .raw_body = BYTES(event->raw, event->raw_len));
    }
    status = db_batch(db, &limits, statements, count, rows);
    for (int i = 0; status == ST_OK && i < count; i++) {
        if (db_rows_count(rows[i]) > 0)
            items[i]->row = duplicate(false);
        db_rows_free(rows[i]);
    }
    return status;
}

void duplicates_add(struct db_arrays *events, const struct receipt *receipt, int n)
{
    const struct event *event = receipt->event;

    db_arrays_add(events, PARAMS(redelivered, .n = INT(n), .event_id = TEXT(event->id),
                                 .older_id = TEXT(event->older_id), .event_type = TEXT(event->type),
                                 .payload = JSON(event->text),
                                 .raw_body = BYTES(event->raw, event->raw_len),
                                 .kept_body = statement_raw_body(receipt)));
}

enum status duplicates_commit(struct db *db, int statement_ms, const struct receipt *common,
                              struct db_arrays *events, bool must_write,
                              struct receive_row *results)
{
    enum { N, OTHER_BODY }; /* the columns of the result */
    const struct db_limits limits = {.statement_ms = statement_ms, .by_index = true};
    struct db_params params = {0};
    struct db_rows *rows;
    enum status status;

    if (db_arrays_failed(events))
        return ST_NOMEM;
    db_arrays_bind(events, &params);
    BIND(&params, redelivery_common, .provider = TEXT(common->provider),
         .endpoint = TEXT(common->endpoint), .list_request = JSON(common->request),
         .rules = JSON(common->rules), .must_write = BOOL(must_write));
    status = db_transaction(db, &limits, redelivery_sql, &params, &rows);
    for (int i = 0; status == ST_OK && i < db_rows_count(rows); i++)
        results[db_number(rows, i, N) - 1] = duplicate(db_true(rows, i, OTHER_BODY));
    db_rows_free(rows);
    return status;
}
