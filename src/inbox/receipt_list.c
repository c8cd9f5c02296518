#include "receipt_list.h"

#include "inbox/pause_sql.h"
#include "receipt_sql.h"

/* Returns struct receipt_stored for each element. $1 to $8 as in receipt_sql.h, the arrays $9 kind,
 * $10 why and $11 older id, $12 request, $13 rules.
 *
 * busy: receipts that a handler has locked. They are not counted, so that a slow handler cannot
 * hold up the list; unless all are busy, because the response needs a write (COUNT_DUPLICATE).
 * written: inserts in key order against deadlocks; available_at keeps the list's order for workers.
 * The planner cannot know the list's length: FULL JOIN rules out a quadratic nested loop. */
/* clang-format off */
#define INSERT_LIST(V13, FWD)                                                                      \
    "WITH given AS MATERIALIZED (\n"                                                               \
    "  SELECT n, type, payload::jsonb, raw, why, kind,\n" FWD("payload AS body,\n")                \
    "         coalesce(CASE WHEN older_id IS NOT NULL THEN\n"                                      \
    "                    (SELECT event_id FROM webhook_inbox AS w\n"                               \
    "                      WHERE provider = $1 AND endpoint = $2 AND event_id = older_id\n"        \
    "                        AND " SAME_EVENT(V13, "e.payload::jsonb") ") END, id) AS id\n"        \
    "    FROM unnest((SELECT $3), (SELECT $4), (SELECT $5), (SELECT $6), (SELECT $9),\n"           \
    "                (SELECT $10), (SELECT $11))\n"                                                \
    "         WITH ORDINALITY AS e (id, type, payload, raw, kind, why, older_id, n)\n"             \
    "), element AS MATERIALIZED (\n"                                                               \
    "  SELECT *, n = min(n) OVER same AS first, count(*) OVER same AS times,\n"                    \
    "         kind = 'ignore' OR kind = 'if bound' AND NOT EXISTS\n"                               \
    "           (SELECT FROM webhook_handlers WHERE " APPLY_BINDS("type") ") AS ignored,\n"        \
    "         CASE WHEN (SELECT processed_at IS NULL FROM webhook_inbox\n"                         \
    "                     WHERE provider = $1 AND endpoint = $2 AND event_id = id)\n"              \
    "              THEN (SELECT true FROM webhook_inbox\n"                                         \
    "                     WHERE provider = $1 AND endpoint = $2 AND event_id = id\n"               \
    "                       FOR NO KEY UPDATE SKIP LOCKED) IS NULL ELSE false END AS busy\n"       \
    "    FROM given WINDOW same AS (PARTITION BY id COLLATE \"C\")\n"                              \
    "), written AS (\n"                                                                            \
    "  INSERT INTO webhook_inbox AS w (provider, endpoint, event_id, event_type, payload,\n"       \
    "      raw_body, deliveries, outcome, processed_at, available_at, last_error"                  \
           V13(", request") ")\n"                                                                  \
    "  SELECT $1, $2, id, type, payload, " BYTES(FWD, "raw", "body") ", times,\n"                  \
    "         CASE WHEN ignored THEN 'ignored' END, CASE WHEN ignored THEN now() END,\n"           \
    "         CASE WHEN kind = 'park' THEN 'infinity'\n"                                           \
    "              ELSE now() + n * interval '1 microsecond' END,\n"                               \
    "         CASE WHEN kind = 'park' THEN 'parked: ' || why ELSE why END" V13(", $12") "\n"       \
    "    FROM element\n"                                                                           \
    "   WHERE first AND (NOT busy OR (SELECT bool_and(busy) FROM element))\n"                      \
    "   ORDER BY id COLLATE \"C\"\n"                                                               \
    COUNT_DUPLICATE                                                                                \
    "  RETURNING w.*\n"                                                                            \
    "), result AS MATERIALIZED (\n"                                                                \
    "  SELECT e.*, w.last_error, first AND w.deliveries = times AS fresh,\n"                       \
    "         w.payload <> '{}' AS comparable,\n"                                                  \
    "         w.processed_at IS NULL AND w.attempts = 0 AND w.available_at < " PAUSE_HORIZON "\n"    \
    "           AS waits, w.outcome,\n"                                                            \
    "         CASE WHEN first AND w.deliveries = times THEN false\n"                               \
    "              ELSE " BODY_DIFFERS("e.type", "e.payload", "e.raw") " END AS differs\n"         \
    "    FROM element AS e FULL JOIN written AS w ON w.event_id = e.id\n"                          \
    "), review AS (\n"                                                                             \
    "  INSERT INTO webhook_reviews (provider, endpoint, event_id, reason, detail)\n"               \
    "  SELECT $1, $2, id, 'parked', jsonb_build_object('error', last_error, 'attempts', 0)\n"      \
    "    FROM result WHERE fresh AND kind = 'park'\n"                                              \
    "  " APPLY_REVIEW_AGAIN                                                                        \
    V13("), kept AS MATERIALIZED (\n"                                                              \
        "  SELECT webhook_keep_variant($1, $2, id, type, payload, ")                               \
    BYTES(FWD, V13("raw"), "body")                                                                 \
    V13(", $12, $13::jsonb) AS variant\n"                                                          \
        "    FROM result WHERE differs IS NOT FALSE ORDER BY n\n"                                  \
        "), counted AS MATERIALIZED (\n"                                                           \
        "  SELECT webhook_count_variant(variant, count(*)) FROM kept\n"                            \
        "   WHERE variant IS NOT NULL GROUP BY variant\n")                                         \
    FWD("), forwarded AS MATERIALIZED (\n"                                                         \
        "  SELECT DISTINCT * FROM\n"                                                               \
        FORWARD("$2", "ARRAY(SELECT id FROM result WHERE fresh ORDER BY n)", "$13") " AS forwarded_id\n")\
    ")\n"                                                                                          \
    "SELECT CASE WHEN fresh IS NOT TRUE THEN 'duplicate' WHEN outcome IS NOT NULL THEN outcome\n"  \
    "            WHEN kind = 'park' THEN 'parked' ELSE 'accepted' END,\n"                          \
    "       differs AND comparable, first AND waits AND NOT differs,\n"                            \
    "       false" FWD(" OR fresh AND forwarded_id IS NOT NULL")                                   \
    V13(", (SELECT count(*) FROM counted)")                                                        \
    "\n  FROM result" FWD(" FULL JOIN forwarded ON forwarded_id = id") " ORDER BY n"
/* clang-format on */

static const char *const insert_sql[] = {ALL_FORMS(INSERT_LIST)};

/* An event that would be applied now but has no handler is done as soon as it is stored. */
static const char *kind_of(const struct plan *plan)
{
    if (plan->action == PLAN_PARK)
        return "park";
    if (plan->action == PLAN_IGNORE)
        return "ignore";
    return plan->action == PLAN_ASYNC || plan->handler != NULL ? "queue" : "if bound";
}

void receipt_list_add(struct db_arrays *list, const struct receipt *receipt,
                      const struct plan *plan)
{
    struct db_params row = {0};

    receipt_bind(&row, receipt);
    db_text(&row, kind_of(plan));
    db_text(&row, plan->why);
    db_text(&row, receipt->event->older_id);
    db_arrays_add(list, &row, RECEIPT_COMMON_PARAMS);
}

enum status receipt_list_commit(struct db *db, struct db_arrays *list, const struct receipt *common,
                                struct receipt_stored *stored)
{
    static const struct db_limits until_deadline = {.by_index = true};
    struct db_params params = {0};
    struct db_rows *rows;
    enum status status;

    db_text(&params, common->provider);
    db_text(&params, common->endpoint);
    if (db_arrays_bind(list, &params) != ST_OK)
        return ST_NOMEM;
    db_json(&params, common->request, 0);
    db_text(&params, common->rules);
    status = db_transaction(db, &until_deadline, insert_sql[FORM_OF(common)], &params, &rows);
    for (int i = 0; status == ST_OK && i < list->rows; i++)
        stored[i] = (struct receipt_stored){outcome_of(db_value(rows, i, 0)), db_true(rows, i, 1),
                                            db_true(rows, i, 2), db_true(rows, i, 3)};
    db_rows_free(rows);
    return status;
}
