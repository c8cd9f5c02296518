#include "admin/backfill.h"

#include "common/clock.h"
#include "inbox/forward_rules.h"

enum { BATCH_MS = 300000 };

extern const char backfill_select_sql[];
enum { IDS = 1, MISSING, EXISTING, PURGED, SUPERSEDED, ENDPOINT };

static void bind_sink(struct db_params *params, const struct backfill *backfill,
                      const char *endpoint)
{
    db_text(params, backfill->sink->forwarded->policy.scheme->provider);
    db_text(params, endpoint);
    db_json(params, backfill->rules.data, backfill->rules.len);
}

enum status backfill_select(struct db *db, struct backfill *backfill)
{
    struct db_params params = {0};
    enum status status;

    buf_init(&backfill->rules, INT32_MAX);
    forward_rules(backfill->sink->forwarded, backfill->sink, &backfill->rules);
    if (buf_failed(&backfill->rules))
        return ST_NOMEM;
    bind_sink(&params, backfill, backfill->sink->forwarded->name);
    db_text(&params, backfill->period);
    db_text(&params, backfill->keys);
    status = db_query(db, backfill_select_sql, &params, &backfill->batches);
    if (status != ST_OK)
        return status;
    backfill->missing = db_number(backfill->batches, 0, MISSING);
    backfill->existing = db_number(backfill->batches, 0, EXISTING);
    backfill->purged = db_number(backfill->batches, 0, PURGED);
    backfill->superseded = db_number(backfill->batches, 0, SUPERSEDED);
    return ST_OK;
}

/* The lock makes a concurrent purge skip the receipts, and does not delay redeliveries. */
static const char create_sql[] =
    "SELECT count(*) FROM hookonce_forward($1, $2, ARRAY(\n"
    "  SELECT id FROM unnest($4::text[]) AS id\n"
    "   WHERE (SELECT true FROM webhook_inbox\n"
    "           WHERE (provider, endpoint, event_id) = ($1, $2, id) FOR KEY SHARE)), $3)";

static enum status create_batch(struct db *db, const struct db_params *params, struct actor *actor,
                                int64_t *count)
{
    enum status status;

    if (actor == NULL)
        return db_count(db, create_sql, params, count);
    db_until(db, clock_ms() + BATCH_MS);
    status = audit_begin(db, actor, "forwarded");
    if (status != ST_OK)
        return status;
    return audit_end(db, actor, db_count(db, create_sql, params, count), count);
}

enum status backfill_apply(struct db *db, struct backfill *backfill, struct actor *actor)
{
    for (int row = 1; row < db_rows_count(backfill->batches); row++) {
        struct db_params params = {0};
        int64_t count = 0;
        enum status status;

        bind_sink(&params, backfill, db_value(backfill->batches, row, ENDPOINT));
        db_text(&params, db_value(backfill->batches, row, IDS));
        status = create_batch(db, &params, actor, &count);
        if (status != ST_OK)
            return status;
        backfill->created += count;
    }
    return ST_OK;
}

void backfill_release(struct backfill *backfill)
{
    buf_release(&backfill->rules);
    db_rows_free(backfill->batches);
    backfill->batches = NULL;
}
