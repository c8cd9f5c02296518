#include "duplicates.h"

#include "inbox/receive.sql.h"

/* Each has a statement of its own: in a join with arrays, the planner would choose the lock order.
 */
enum status duplicates_count_plain(struct db *db, int statement_ms,
                                   struct receive_item *const *items, int count)
{
    const struct db_limits limits = {.statement_ms = statement_ms, .by_index = true};
    struct db_statement statements[DB_BATCH_MAX] = {{0}};
    struct db_rows *rows[DB_BATCH_MAX];
    enum status status;

    for (int i = 0; i < count; i++) {
        const struct event *event = items[i]->receipt.event;

        statement_set_event(&items[i]->params, &items[i]->receipt);
        db_bytes(&items[i]->params, event->raw, event->raw_len);
        statements[i] = (struct db_statement){receive_duplicate_sql, &items[i]->params};
    }
    status = db_batch(db, &limits, statements, count, rows);
    for (int i = 0; status == ST_OK && i < count; i++) {
        if (db_rows_count(rows[i]) > 0)
            item_duplicate(items[i], false);
        db_rows_free(rows[i]);
    }
    return status;
}

void duplicates_add(struct db_arrays *events, const struct receipt *receipt)
{
    const struct event *event = receipt->event;
    struct db_params row = {0};

    db_text(&row, event->id);
    db_text(&row, event->type);
    db_json(&row, event->text, event->len);
    db_bytes(&row, event->raw, event->raw_len);
    statement_add_bytes(&row, receipt);
    db_text(&row, event->older_id);
    db_arrays_add(events, &row, 0);
}

enum status duplicates_commit(struct db *db, int statement_ms, const struct receipt *common,
                              struct db_arrays *events, const char *indexes, bool must_write,
                              struct db_rows **rows)
{
    const struct db_limits limits = {.statement_ms = statement_ms, .by_index = true};
    struct db_params params = {0};

    *rows = NULL;
    db_text(&params, common->provider);
    db_text(&params, common->endpoint);
    if (db_arrays_bind(events, &params) != ST_OK)
        return ST_NOMEM;
    db_json(&params, common->request, 0);
    db_json(&params, common->rules, 0);
    db_bool(&params, must_write);
    db_text(&params, indexes);
    return db_transaction(db, &limits, receive_redelivery_sql, &params, rows);
}
