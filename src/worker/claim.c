#include "worker/claim.h"

#include "common/buf.h"
#include "inbox/pause_sql.h"

#include <stdlib.h>
#include <string.h>

enum {
    LIST_MAX = 1 << 24, /* bytes of a list of types or keys */
    SPARE_KEYS = 128    /* offered to a claim beyond its batch: other workers take some */
};

const struct claim_policy claim_policy_default = {
    .max_attempts = 10,
    .lease_seconds = 120,
    .batch = 16,
    .limits = {.statement_ms = 30000, .lock_ms = 10000},
};

/* Limits of a claim or a sweep: the server must give up before the client does. */
static const struct db_limits claim_limits = {
    .statement_ms = 5000, .lock_ms = 2000, .by_index = true};

/* False if the receipt w was stored with builtin_handlers = off. Before schema version 13 the name
 * request resolves to the outer null. */
#define RUNS_BUILT_IN                                                                              \
    "(SELECT (SELECT request -> 'builtin_handlers' IS NULL FROM (SELECT w.*) AS stored)\n"         \
    "   FROM (SELECT NULL::jsonb AS request) AS absent)"

/* Claims the first receipts that are still due among the keys $5: $1 lease in seconds, $2 most
 * attempts, $3 how many, $4 the types with a handler in C. A receipt that failed before is claimed
 * alone, so that a crash counts against no other receipt. Only handlers in C need the payload, and
 * only small ones come with the claim; the stored size, which may be compressed, is known without
 * reading it. */
/* clang-format off */
static const char claim_sql[] =
    "WITH due AS (\n"
    "  SELECT w.*, place\n"
    "    FROM jsonb_array_elements($5) WITH ORDINALITY AS listed (key, place), LATERAL (\n"
    "         SELECT provider, endpoint, event_id, attempts, available_at FROM webhook_inbox\n"
    "          WHERE provider = key ->> 0 AND endpoint = key ->> 1 AND event_id = key ->> 2\n"
    "            AND " APPLY_UNPROCESSED " AND available_at <= now() AND attempts < $2\n"
    "            FOR UPDATE SKIP LOCKED) AS w\n"
    "   ORDER BY place LIMIT $3\n"
    "), first AS (\n"
    "  SELECT * FROM due ORDER BY place LIMIT 1\n"
    "), picked AS (\n"
    "  SELECT due.provider, due.endpoint, due.event_id, due.available_at AS due_at, due.place\n"
    "    FROM due, first\n"
    "   WHERE due.place = first.place OR first.attempts = 0 AND due.attempts = 0\n"
    "), claimed AS (\n"
    "  UPDATE webhook_inbox AS w\n"
    "     SET attempts = w.attempts + 1, available_at = now() + make_interval(secs => $1)\n"
    "    FROM picked\n"
    "   WHERE (w.provider, w.endpoint, w.event_id)\n"
    "       = (picked.provider, picked.endpoint, picked.event_id)\n"
    "  RETURNING picked.*, w.event_type, w.payload, w.attempts,\n"
    "            w.provider || ' ' || w.event_type = ANY (string_to_array($4, ','))\n"
    "            AND " RUNS_BUILT_IN " AS in_c\n"
    ")\n"
    "SELECT provider, endpoint, event_id, event_type,\n"
    "       CASE WHEN NOT in_c THEN '{}'\n"
    "            WHEN pg_column_size(payload) <= 16384\n"
    "            THEN (SELECT body FROM (SELECT payload::text AS body OFFSET 0) AS once\n"
    "                   WHERE octet_length(body) <= 32768) END,\n"
    "       attempts, in_c, to_json(due_at) #>> '{}',\n"
    "       binding.*, used\n"
    "  FROM (SELECT coalesce(min(place) FILTER (WHERE place NOT IN (SELECT place FROM picked)) - 1,\n"
    "                        max(place), jsonb_array_length($5)) FROM due) AS keys (used)\n"
    "       CROSS JOIN (SELECT false AS shared_transaction) AS before_version_23\n"
    "       LEFT JOIN claimed AS c ON true\n"
    "       LEFT JOIN LATERAL (\n"
    "         SELECT event_type AS pattern, shared_transaction FROM webhook_handlers\n"
    "          WHERE provider = c.provider AND " APPLY_MATCHES("c.event_type") "\n"
    "            AND (event_type = c.event_type OR NOT in_c)\n"
    "          ORDER BY event_type = c.event_type DESC, length(event_type) DESC LIMIT 1\n"
    "       ) AS binding ON true\n"
    " ORDER BY place";
/* clang-format on */

enum { PROVIDER, ENDPOINT, EVENT_ID, EVENT_TYPE, PAYLOAD, ATTEMPTS, BUILT_IN, DUE_AT };
enum { BINDING = DUE_AT + 1, OPTED_IN, KEYS_USED };

/* Reads a payload that was too large for the claim. A receipt that is gone needs none. */
static const char payload_sql[] =
    "SELECT coalesce((SELECT payload FROM webhook_inbox\n"
    "                  WHERE provider = $1 AND endpoint = $2 AND event_id = $3), '{}')";

/* Writes the outcome of a receipt that is not processed yet: $1 to $3 key, $4 type, $5 attempt. A
 * worker whose lease is over may still apply the receipt, but not park a receipt that another
 * worker has claimed. bound and $10 as in apply.h; $6 to $8 are not used. */
#define PROCESS(condition)                                                                         \
    APPLY_UPDATE                                                                                   \
    "   WHERE w.provider = $1 AND w.endpoint = $2 AND w.event_id = $3\n"                           \
    "     AND " APPLY_UNPROCESSED "\n"                                                             \
    "     AND (bound.outcome IS NOT NULL OR w.attempts = $5)" condition                            \
    "\n" APPLY_WRITTEN("true", "false")

static const char process_sql[] = PROCESS("");

/* For a shared transaction: writes nothing if a function was bound after the claim. */
static const char process_shared_sql[] = PROCESS(" AND bound.handler IS NULL");

/* The same for a binding that opted in: writes nothing if it was changed after the claim. */
static const char process_opted_in_sql[] = PROCESS(" AND bound.shared");

/* Puts a receipt to rest with a review: $4 the error, $5 the attempt that failed. */
static const char rest_sql[] =
    "WITH receipt AS (\n"
    "  UPDATE webhook_inbox\n"
    "     SET available_at = 'infinity', last_error = $4\n"
    "   WHERE provider = $1 AND endpoint = $2 AND event_id = $3\n"
    "     AND " APPLY_UNPROCESSED " AND attempts = $5\n"
    "  RETURNING provider, endpoint, event_id, attempts\n"
    ")\n"
    "INSERT INTO webhook_reviews AS r (provider, endpoint, event_id, reason, detail)\n"
    "SELECT provider, endpoint, event_id, 'attempts_exhausted',\n"
    "       jsonb_build_object('error', $4, 'attempts', attempts)\n"
    "  FROM receipt\n" APPLY_REVIEW_AGAIN "RETURNING 1";

/* Keeps the error and sets the time of the next attempt: $4 the error, $5 the attempt that failed.
 * Changes nothing when another worker has claimed the receipt since. */
static const char fail_sql[] =
    "UPDATE webhook_inbox\n"
    "   SET last_error = $4, available_at = now() + " INBOX_BACKOFF(
        "attempts") "\n"
                    " WHERE provider = $1 AND endpoint = $2 AND event_id = $3\n"
                    "   AND " APPLY_UNPROCESSED " AND attempts = $5";

/* Undoes a claim: $4 is the attempt that the claim counted, $5 the place in the queue. */
static const char give_back_sql[] =
    "UPDATE webhook_inbox SET attempts = attempts - 1, available_at = $5::timestamptz\n"
    " WHERE provider = $1 AND endpoint = $2 AND event_id = $3\n"
    "   AND " APPLY_UNPROCESSED " AND attempts = $4";

/* Puts receipts to rest whose last attempt ended with its process: $1 most attempts. */
static const char sweep_sql[] =
    "WITH dead AS (\n"
    "  SELECT provider, endpoint, event_id FROM webhook_inbox\n"
    "   WHERE processed_at IS NULL AND available_at <= now() AND attempts >= $1\n"
    "     FOR UPDATE SKIP LOCKED\n"
    "), rested AS (\n"
    "  UPDATE webhook_inbox AS w\n"
    "     SET available_at = 'infinity',\n"
    "         last_error = coalesce(w.last_error, 'the process ended during the last attempt')\n"
    "    FROM dead\n"
    "   WHERE (w.provider, w.endpoint, w.event_id)\n"
    "       = (dead.provider, dead.endpoint, dead.event_id)\n"
    "  RETURNING w.provider, w.endpoint, w.event_id, w.attempts, w.last_error\n"
    ")\n"
    "INSERT INTO webhook_reviews (provider, endpoint, event_id, reason, detail)\n"
    "SELECT provider, endpoint, event_id, 'attempts_exhausted',\n"
    "       jsonb_build_object('error', last_error, 'attempts', attempts)\n"
    "  FROM rested\n" APPLY_REVIEW_AGAIN "RETURNING 1";

/* Lists the handlers in C as "PROVIDER TYPE,". */
static void list_built_in(struct buf *types)
{
    const struct handler *handler;
    const char *provider;

    buf_init(types, LIST_MAX);
    for (size_t n = 0; (handler = handler_nth(n, &provider)) != NULL; n++)
        buf_format(types, "%s %s,", provider, handler->type);
}

/* Claims among the list's next keys, and passes those that need no further look. */
static enum status claim_listed(struct db *db, const struct claim_policy *policy,
                                struct due_list *due, struct claims *claims)
{
    struct db_params params = {0};
    enum status status = ST_NOMEM;
    struct buf types, keys;

    list_built_in(&types);
    buf_init(&keys, LIST_MAX);
    due_list_peek(due, policy->batch + SPARE_KEYS, &keys);
    db_int(&params, policy->lease_seconds);
    db_int(&params, policy->max_attempts);
    db_int(&params, policy->batch);
    db_text(&params, types.data);
    db_json(&params, keys.data, keys.len);
    if (!buf_failed(&types) && !buf_failed(&keys))
        status = db_transaction(db, &claim_limits, claim_sql, &params, &claims->rows);
    buf_release(&types);
    buf_release(&keys);
    if (status != ST_OK)
        return status;
    claims->count = db_rows_count(claims->rows);
    due->used += (int)db_number(claims->rows, 0, KEYS_USED);
    if (claim_event_id(claims, 0) == NULL) /* the row has only that number */
        claims_release(claims);
    return ST_OK;
}

/* Reads the list again, and passes over receipts that others have locked. */
static enum status claim_afresh(struct db *db, const struct claim_policy *policy,
                                struct due_list *due, struct claims *claims)
{
    enum status status;

    do {
        status = due_list_read(due, db, &claim_limits, policy->max_attempts);
        while (status == ST_OK && claims->count == 0 && due->used < due->count)
            status = claim_listed(db, policy, due, claims);
    } while (status == ST_OK && claims->count == 0 && due->can_grow);
    return status;
}

enum status claim_next(struct db *db, const struct claim_policy *policy, struct due_list *due,
                       struct claims *claims)
{
    enum status status = ST_OK;

    memset(claims, 0, sizeof(*claims));
    while (status == ST_OK && claims->count == 0 && due->used < due->count &&
           !rescan_due(&due->rescan, true))
        status = claim_listed(db, policy, due, claims);
    return status == ST_OK && claims->count == 0 ? claim_afresh(db, policy, due, claims) : status;
}

/* Claims the receipt with the key $1 to $3 for $4 seconds; the columns of process_claimed. */
static const char claim_receipt_sql[] =
    "UPDATE webhook_inbox AS w\n"
    "   SET attempts = attempts + 1, available_at = now() + make_interval(secs => $4)\n"
    " WHERE provider = $1 AND endpoint = $2 AND event_id = $3\n"
    "   AND (attempts = 0 OR available_at >= " PAUSE_HORIZON " AND isfinite(available_at))\n"
    "   AND " APPLY_UNPROCESSED "\n"
    "RETURNING provider, endpoint, event_id, event_type, payload, attempts, " RUNS_BUILT_IN
    ", NULL, NULL";

enum status claim_receipt(struct db *db, const struct claim_policy *policy,
                          const struct receipt *receipt, struct claims *claims)
{
    struct db_params params = {0};
    enum status status;

    memset(claims, 0, sizeof(*claims));
    db_text(&params, receipt->provider);
    db_text(&params, receipt->endpoint);
    db_text(&params, receipt->event->id);
    db_int(&params, policy->lease_seconds);
    status = db_transaction(db, &claim_limits, claim_receipt_sql, &params, &claims->rows);
    if (status == ST_OK)
        claims->count = db_rows_count(claims->rows);
    return status;
}

void claims_release(struct claims *claims)
{
    db_rows_free(claims->rows);
    memset(claims, 0, sizeof(*claims));
}

const char *claim_event_id(const struct claims *claims, int i)
{
    return db_value(claims->rows, i, EVENT_ID);
}

const char *claim_event_type(const struct claims *claims, int i)
{
    return db_value(claims->rows, i, EVENT_TYPE);
}

const char *claim_endpoint(const struct claims *claims, int i)
{
    return db_value(claims->rows, i, ENDPOINT);
}

int claim_attempts(const struct claims *claims, int i)
{
    return (int)db_number(claims->rows, i, ATTEMPTS);
}

bool claim_is_bound(const struct claims *claims, int i)
{
    return db_value(claims->rows, i, BINDING) != NULL;
}

enum claim_kind claim_kind(const struct claims *claims, int i)
{
    if (claim_attempts(claims, i) != 1 || db_value(claims->rows, i, PAYLOAD) == NULL)
        return CLAIM_ALONE;
    return claim_is_bound(claims, i) && !db_true(claims->rows, i, OPTED_IN) ? CLAIM_BOUND
                                                                            : CLAIM_SHARED;
}

static void claim_key(struct db_params *params, const struct claims *claims, int i)
{
    params->count = 0;
    for (int column = PROVIDER; column <= EVENT_ID; column++)
        db_text(params, db_value(claims->rows, i, column));
}

/* Runs a statement over the receipt. *changed: whether it returned a row; NULL: it returns none. */
static enum status commit_claim(struct db *db, const struct claim_policy *policy, const char *sql,
                                const struct db_params *params, bool *changed)
{
    struct db_rows *rows;
    enum status status = db_transaction(db, &policy->limits, sql, params, &rows);

    if (status == ST_OK && changed != NULL)
        *changed = db_rows_count(rows) > 0;
    db_rows_free(rows);
    return status;
}

/* Returns whether the receipt rests now. False too when another worker has it. */
static bool claim_rest(struct db *db, const struct claim_policy *policy,
                       const struct claims *claims, int i, const char *error)
{
    struct db_params params = {0};
    bool dead_lettered = false;

    claim_key(&params, claims, i);
    db_text(&params, error);
    db_int(&params, claim_attempts(claims, i));
    (void)!commit_claim(db, policy, rest_sql, &params, &dead_lettered);
    return dead_lettered;
}

static enum status restore_from(const struct claims *claims, int i, const char *payload,
                                struct event *event, struct apply_input *what)
{
    const char *provider = db_value(claims->rows, i, PROVIDER);
    const char *type = claim_event_type(claims, i);

    *what = (struct apply_input){
        .write = process_sql,
        .handler = db_true(claims->rows, i, BUILT_IN) ? handler_find(provider, type) : NULL,
        .event = event};
    claim_key(&what->receipt, claims, i);
    db_text(&what->receipt, type);
    db_int(&what->receipt, claim_attempts(claims, i));
    while (what->receipt.count < APPLY_RECEIPT_PARAMS)
        db_text(&what->receipt, NULL);
    return event_restore(scheme_find(provider), claim_event_id(claims, i), type, payload, event);
}

enum status claim_restore(const struct claims *claims, int i, struct event *event,
                          struct apply_input *what)
{
    enum status status = restore_from(claims, i, db_value(claims->rows, i, PAYLOAD), event, what);

    if (claim_kind(claims, i) == CLAIM_SHARED)
        what->write = claim_is_bound(claims, i) ? process_opted_in_sql : process_shared_sql;
    return status;
}

/* Runs the effect over the claimed receipt, as a delivery would have done. */
static enum status claim_work(struct db *db, const struct claim_policy *policy,
                              const struct claims *claims, int i, struct work_result *result)
{
    struct apply_input what;
    struct event event = {0};
    const char *payload = db_value(claims->rows, i, PAYLOAD);
    struct db_rows *large = NULL;
    struct db_params key = {0};
    enum status status = ST_OK;

    claim_key(&key, claims, i);
    if (payload == NULL)
        status = db_transaction(db, &policy->limits, payload_sql, &key, &large);
    if (status == ST_OK)
        status = restore_from(claims, i, payload != NULL ? payload : db_value(large, 0, 0), &event,
                              &what);
    if (status == ST_OK)
        status = apply_event(db, &policy->limits, &what, &result->outcome, &result->parked);
    event_release(&event);
    db_rows_free(large);
    return status;
}

/* Commits the failure: the receipt waits for the next attempt, or rests after the last. Opens a
 * lost session again; if that fails too, the receipt is due when the lease ends. */
static void claim_fail(struct db *db, const struct claim_policy *policy,
                       const struct claims *claims, int i, struct work_result *result)
{
    struct db_params params = {0};

    if (db_ready(db) != ST_OK)
        return;
    if (claim_attempts(claims, i) >= policy->max_attempts) {
        result->dead_lettered = claim_rest(db, policy, claims, i, result->error);
        return;
    }
    claim_key(&params, claims, i);
    db_text(&params, result->error);
    db_int(&params, claim_attempts(claims, i));
    (void)!commit_claim(db, policy, fail_sql, &params, NULL);
}

enum status process_claimed(struct db *db, const struct claim_policy *policy,
                            const struct claims *claims, int i, struct work_result *result)
{
    int64_t deadline = db_within(db, policy->limits.statement_ms + CLAIM_GRACE_MS);
    enum status status;

    memset(result, 0, sizeof(*result));
    status = claim_work(db, policy, claims, i, result);
    db_until(db, deadline);
    if (status == ST_OK)
        return ST_OK;
    strncpy(result->error, db_error(db)[0] != '\0' ? db_error(db) : status_text(status),
            sizeof(result->error) - 1);
    claim_fail(db, policy, claims, i, result);
    return status;
}

void claim_release(struct db *db, const struct claim_policy *policy, const struct claims *claims,
                   int i)
{
    for (; i < claims->count; i++) {
        struct db_params params = {0};

        claim_key(&params, claims, i);
        db_int(&params, claim_attempts(claims, i));
        db_text(&params, db_value(claims->rows, i, DUE_AT));
        if (commit_claim(db, policy, give_back_sql, &params, NULL) != ST_OK)
            return; /* the receipts are due again when the lease ends */
    }
}

enum status claim_sweep(struct db *db, const struct claim_policy *policy, int *dead_lettered)
{
    struct db_params params = {0};
    struct db_rows *rows;
    enum status status;

    *dead_lettered = 0;
    db_int(&params, policy->max_attempts);
    status = db_transaction(db, &claim_limits, sweep_sql, &params, &rows);
    if (status == ST_OK)
        *dead_lettered = db_rows_count(rows);
    db_rows_free(rows);
    return status;
}
