/* Resumes an endpoint. Its events are still held on arrival until the backlog is applied, so that
 * none overtakes an earlier one, and so that the backlog never competes for the workers. */
#include "admin/pause.h"

#include "admin/receipts.h"
#include "common/clock.h"
#include "common/stop.h"
#include "inbox/pause_sql.h"
#include "worker/claim.h"

#include <limits.h>

enum {
    STEP_MS = 60000,
    FEW = 200, /* events, which are released while deliveries wait */
    YIELD_MS = 10,
    LAG_MAX = 1000, /* events in rounds that did not shrink the backlog, until order is given up */
};

struct resume {
    struct db *db;
    struct db_params params; /* $1: the endpoint */
    int64_t until;
    struct resume_result *result;
};

/* A tenant and its section may both be paused. The later resume then applies the events. */
#define HELD_RECEIPTS                                                                              \
    "webhook_inbox AS w WHERE " ENDPOINT_UNDER(                                                    \
        "$1") " AND " PAUSE_HELD "\n"                                                              \
              "   AND NOT EXISTS (SELECT FROM hookonce_pauses WHERE endpoint <> $1\n"              \
              "                      AND endpoint IN (w.endpoint, split_part(w.endpoint, '/', 1)))"

static enum status count_step(struct resume *r, const char *sql, int64_t *count)
{
    db_until(r->db, clock_ms() + STEP_MS);
    return db_count(r->db, sql, &r->params, count);
}

static const char paused_sql[] =
    "SELECT count(*) FROM hookonce_pauses WHERE endpoint = $1 AND NOT resuming";

static enum status check_paused_again(struct resume *r)
{
    int64_t paused = 0;
    enum status status = count_step(r, paused_sql, &paused);

    r->result->paused_again = paused != 0;
    return status;
}

static bool is_stopped(const struct resume *r)
{
    return r->result->paused_again || stop_requested();
}

static bool may_apply(const struct resume *r)
{
    return clock_left(r->until) > 0 && !is_stopped(r);
}

/* A handler's failure is the event's, and does not stop the resume. */
static enum status apply_claimed(struct resume *r, const struct claims *claims)
{
    struct work_result work;

    if (process_claimed(r->db, &claim_policy_default, claims, 0, &work) != ST_OK ||
        work.outcome == OUTCOME_PARKED)
        r->result->failed++;
    else if (work.outcome == OUTCOME_PROCESSED || work.outcome == OUTCOME_IGNORED)
        r->result->applied++;
    return db_ready(r->db);
}

static enum status apply_held(struct resume *r, const struct db_rows *rows, int row)
{
    const struct event event = {.id = db_value(rows, row, 2)};
    const struct receipt receipt = {
        .provider = db_value(rows, row, 0), .endpoint = db_value(rows, row, 1), .event = &event};
    struct claims claims;
    enum status status;

    db_until(r->db, clock_ms() + STEP_MS);
    status = claim_receipt(r->db, &claim_policy_default, &receipt, &claims);
    if (status == ST_OK)
        status = claims.count > 0 ? apply_claimed(r, &claims) : check_paused_again(r);
    claims_release(&claims);
    return status;
}

static const char held_sql[] =
    "SELECT provider, endpoint, event_id FROM " HELD_RECEIPTS " ORDER BY available_at, event_id";

/* Applies the events that are held now, and counts them. */
static enum status apply_round(struct resume *r, int *count)
{
    struct db_rows *rows = NULL;
    enum status status = db_query(r->db, held_sql, &r->params, &rows);

    *count = status == ST_OK ? db_rows_count(rows) : 0;
    for (int row = 0; status == ST_OK && row < *count && may_apply(r); row++)
        status = apply_held(r, rows, row);
    db_rows_free(rows);
    return status;
}

/* Skips locked receipts: a redelivery may hold one while it waits for lock_sql. */
static const char release_sql[] =
    "WITH released AS (\n"
    "  UPDATE webhook_inbox SET available_at = available_at - " PAUSE_SHIFT "\n"
    "   WHERE ctid = ANY (ARRAY(SELECT ctid FROM " HELD_RECEIPTS "\n"
    "                            ORDER BY available_at LIMIT 2000 FOR NO KEY UPDATE SKIP LOCKED))\n"
    "  RETURNING available_at)\n"
    "SELECT count(*) FROM released WHERE available_at < " PAUSE_HORIZON;

/* Hands all but the latest held events to the workers, without delaying deliveries. */
static enum status release_most(struct resume *r)
{
    enum status status;
    int64_t count;

    do {
        count = 0;
        status = count_step(r, release_sql, &count);
        r->result->queued += count;
    } while (count > FEW && !is_stopped(r));
    return status;
}

/* Waits for the transactions that are holding a receipt, and keeps new ones waiting. */
static const char lock_sql[] =
    "SELECT pg_advisory_xact_lock(\n"
    "  730947123, hashtext('webhook_inbox'::regclass::oid || ':' || split_part($1, '/', 1)))";

static const char lift_sql[] =
    "WITH backlog (empty) AS (\n"
    "  SELECT (SELECT true FROM " HELD_RECEIPTS " ORDER BY available_at LIMIT 1) IS NULL\n"
    "), lifted AS (\n"
    "  DELETE FROM hookonce_pauses WHERE endpoint = $1 AND resuming AND (TABLE backlog))\n"
    "TABLE backlog";

/* Ends the pause if no event is held. With release, first hands a batch to the workers. */
static enum status try_lift(struct resume *r, bool release)
{
    static const struct db_limits limits = {.by_index = true};
    const struct db_statement statements[] = {{lock_sql, &r->params},
                                              {release ? release_sql : "SELECT 0", &r->params},
                                              {lift_sql, &r->params}};
    struct db_rows *rows[ARRAY_LEN(statements)];
    enum status status;

    db_until(r->db, clock_ms() + STEP_MS);
    status = db_batch(r->db, &limits, statements, ARRAY_LEN(statements), rows);
    if (status != ST_OK)
        return status;
    r->result->queued += db_number(rows[1], 0, 0);
    r->result->finished = db_true(rows[2], 0, 0);
    if (release && !r->result->finished) /* lets the waiting deliveries through */
        clock_jitter(YIELD_MS, 2 * YIELD_MS, INT64_MAX);
    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        db_rows_free(rows[i]);
    return check_paused_again(r);
}

static enum status drain(struct resume *r)
{
    enum status status = ST_OK;
    int count = INT_MAX;

    for (int64_t lag = 0; status == ST_OK && !r->result->finished && !is_stopped(r);) {
        bool applies = clock_left(r->until) > 0 && lag < LAG_MAX;
        int previous = count;

        status = applies ? apply_round(r, &count) : release_most(r);
        if (status == ST_OK)
            status = try_lift(r, !applies);
        lag += count >= previous ? count : 0;
    }
    return status;
}

static const char resume_sql[] =
    "WITH resumed AS (UPDATE hookonce_pauses SET resuming = true WHERE endpoint = $1 RETURNING 1)\n"
    "SELECT count(*) FROM resumed";

enum status resume_endpoint(struct db *db, const char *endpoint, struct actor *actor, int64_t until,
                            struct resume_result *result)
{
    struct resume r = {.db = db, .until = until, .result = result};
    enum status status = audit_begin(db, actor, "resumed");

    *result = (struct resume_result){0};
    db_text(&r.params, endpoint);
    if (status == ST_OK)
        status =
            audit_end(db, actor, count_step(&r, resume_sql, &result->changed), &result->changed);
    return status == ST_OK ? drain(&r) : status; /* also if the pause was deleted by hand */
}
