/* Lists variants, and turns one into an event of its own. */
#include "admin/variants.h"

#include "admin/receipts.h"
#include "inbox/forward_rules.h"

static const struct view_column columns[] = {
    {"id", "id", "id", VIEW_NUMBER},
    {"provider", "provider", NULL, VIEW_TEXT},
    {"endpoint", "endpoint", "endpoint", VIEW_TEXT},
    {"event_id", "event_id", "event", VIEW_WORD},
    {"event_type", "event_type", "type", VIEW_TEXT},
    {"kind", "kind", "kind", VIEW_WORD},
    {VARIANT_STATE, "state", "state", VIEW_WORD},
    {"deliveries", "deliveries", "deliveries", VIEW_NUMBER},
    {"review_id", "review", "review", VIEW_NUMBER},
    {"extract(epoch FROM now() - received_at)::bigint", "age_seconds", "age", VIEW_AGE},
    {VIEW_MOMENT("received_at"), "received", NULL, VIEW_TIME},
    {"applied_as", "applied_as", NULL, VIEW_TEXT},
    {0},
};

const struct view variants_view = {
    .columns = columns,
    .from = "  FROM webhook_variants AS v\n"
            " WHERE " ENDPOINT_CHOSEN " AND ($2 OR " VARIANT_PENDING ")\n"
            " ORDER BY id LIMIT $3 OFFSET $4",
    .spare = "|kind|deliveries|review|",
};

enum status variants_list(struct db *db, const struct variant_filter *filter, struct db_rows **rows)
{
    struct db_params params = {0};

    db_text(&params, filter->endpoint);
    db_bool(&params, filter->all);
    db_int(&params, filter->limit);
    db_int(&params, filter->offset);
    return view_select(db, &variants_view, &params, rows);
}

/* A variant and its retries get the same key, so the inbox accepts only one of them. */
static const char variant_sql[] =
    "SELECT provider, endpoint, event_type, payload,\n"
    "       left(event_id, 55) || '.variant.' || left(encode(core_digest, 'hex'), 24),\n"
    "       (kind = 'retry')::int, lossy::int, (applied_as IS NOT NULL)::int, request ? 'original'\n"
    "  FROM webhook_variants WHERE id = $1";

enum status variants_get(struct db *db, int64_t id, struct db_rows **row)
{
    struct db_params params = {0};

    db_int(&params, id);
    return db_query(db, variant_sql, &params, row);
}

/* Writes the receipt of variant $1: $2 its event id, $3 account, $4 livemode. */
static const char promote_sql[] =
    "WITH marked AS (\n"
    "  UPDATE webhook_variants SET applied_as = $2\n"
    "   WHERE applied_as IS NULL AND (provider, endpoint, event_id, core_digest)\n"
    "       = (SELECT provider, endpoint, event_id, core_digest FROM webhook_variants WHERE id = $1)\n"
    "  RETURNING *\n"
    "), receipt AS (\n"
    "  INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload, raw_body,\n"
    "                             request, account, livemode)\n"
    "  SELECT provider, endpoint, $2, event_type, payload, raw_body, request, $3, $4\n"
    "    FROM marked WHERE id = $1\n"
    "  ON CONFLICT DO NOTHING RETURNING 1\n"
    ")\n"
    "SELECT count(*) FROM receipt";

enum status variants_promote(struct db *db, int64_t id, const struct event *event,
                             const struct conf_endpoint *endpoint, struct actor *actor,
                             int64_t *count)
{
    struct db_params params = {0};
    int64_t forwards;
    enum status status = audit_begin(db, actor, "applied");

    if (status != ST_OK)
        return status;
    db_int(&params, id);
    db_text(&params, event->id);
    db_text(&params, event->account);
    db_bool(&params, event->livemode);
    status = db_count(db, promote_sql, &params, count);
    if (status == ST_OK && *count > 0 && endpoint != NULL && endpoint->forwards.count > 0)
        status = forward_create(db, endpoint, NULL, event->id, &forwards);
    if (status == ST_OK)
        status = variants_resolve_reviews(db);
    return audit_end(db, actor, status, count);
}
