#include "admin/purge.h"

#include "admin/purge.sql.h"
#include "admin/search.h"
#include "common/clock.h"
#include "common/jsonbuild.h"
#include "common/stop.h"
#include "outbox/queue/routing.sql.h"
#include "stats/response_counts_db.sql.h"

#include <inttypes.h>
#include <stdio.h>

enum { PAUSE_MAX_MS = 1000, SCAN_MS = 60 * PURGE_STEP_MS };

/* All that is purged before the receipts, in order. purge.sql describes what a step's statement
 * takes and returns. */
static const struct purge_step {
    enum conf_retained age;
    enum purge_count count;
    const char *sql;
} steps[] = {
    {KEEP_DEAD_LETTERS, PURGED_DEAD_LETTERS, purge_dead_forwards_sql},
    {KEEP_DEAD_LETTERS, PURGED_DEAD_LETTERS, purge_dead_letters_sql},
    {KEEP_MESSAGES, PURGED_MESSAGES, purge_messages_sql},
    {KEEP_RECEIPTS, PURGED_UNTAKEN, purge_untaken_sql},
    {KEEP_PAYLOADS, PURGED_OTHER, purge_attempts_sql},
    {KEEP_REVIEWS, PURGED_REVIEWS, purge_reviews_sql},
    {KEEP_RESPONSES, PURGED_OTHER, failed_events_settle_sql},
    {KEEP_RESPONSES, PURGED_OTHER, purge_test_responses_sql},
    {KEEP_RESPONSES, PURGED_OTHER, purge_responses_sql},
    {KEEP_RESPONSES, PURGED_OTHER, purge_durations_sql},
    {KEEP_RESPONSES, PURGED_OTHER, purge_rejections_sql},
    {KEEP_PAYLOADS, PURGED_OTHER, purge_rejections_sql},
    {KEEP_RESPONSES, PURGED_OTHER, purge_failures_sql},
    {KEEP_RESPONSES, PURGED_OTHER, purge_workers_sql},
    {KEEP_RECEIPTS, PURGED_OTHER, purge_history_sql},
    {KEEP_RECEIPTS, PURGED_OTHER, purge_index_sql},
    {KEEP_PAYLOADS, PURGED_OTHER, purge_signatures_sql},
    {KEEP_PAYLOADS, PURGED_VARIANTS, purge_variants_sql},
};

/* Runs one transaction and pauses as long as it took, so that requests get the disk too. */
static enum status run_batch(struct db *db, const char *sql, const struct db_params *params,
                             struct db_rows **rows)
{
    const struct db_limits limits = {
        .statement_ms = PURGE_STEP_MS, .lock_ms = 5000, .by_index = true};
    const char *text = sql_expand_constant(sql);
    int64_t began = clock_ms(), took;
    enum status status;

    *rows = NULL;
    if (text == NULL)
        return ST_NOMEM;
    db_until(db, began + PURGE_STEP_MS);
    status = db_transaction(db, &limits, text, params, rows);
    took = clock_ms() - began;
    if (status == ST_OK)
        stop_wait(-1, took > PAUSE_MAX_MS ? PAUSE_MAX_MS : (int)took);
    return status;
}

/* What is known about the site's sinks, to tell which messages none of them takes. */
struct sinks {
    struct buf kinds; /* $kinds of purge_untaken_messages in purge.sql; empty: unknown */
    int64_t dispatched;
};

/* The kinds of the unsent messages, and of those that no sink took. */
static const char *const kinds_sql[] = {
    "SELECT DISTINCT aggregate_type, event_type FROM outbox WHERE sink IS NULL AND published_at IS NULL",
    routing_unrouted_sql,
};

static const char dispatched_sql[] =
    "SELECT (EXISTS (SELECT FROM webhook_workers WHERE queue = 'messages')\n"
    "        OR EXISTS (SELECT FROM outbox WHERE delivered_to IS NOT NULL OR :message_unrouted\n"
    "                                         OR routing IS NOT NULL AND sink IS NULL))::integer";

enum { AGGREGATE_TYPE, EVENT_TYPE };

static bool is_taken(const struct conf *conf, const struct db_rows *kinds, int row)
{
    for (int i = 0; i < conf->sink_count; i++) {
        if (conf_sink_takes(&conf->sinks[i], db_value(kinds, row, AGGREGATE_TYPE),
                            db_value(kinds, row, EVENT_TYPE), ""))
            return true;
    }
    return false;
}

static void add_taken_kinds(struct jsonbuild out, const struct conf *conf,
                            const struct db_rows *kinds)
{
    for (int row = 0; row < db_rows_count(kinds); row++) {
        if (is_taken(conf, kinds, row)) {
            const struct jsonbuild kind = jsonbuild_array(out, NULL);

            jsonbuild_text(kind, NULL, db_value(kinds, row, AGGREGATE_TYPE));
            jsonbuild_text(kind, NULL, db_value(kinds, row, EVENT_TYPE));
        }
    }
}

static enum status find_taken_kinds(struct db *db, const struct conf *conf, struct buf *kinds)
{
    const struct jsonbuild root = jsonbuild_array(jsonbuild_append(kinds), NULL);
    enum status status = ST_OK;

    for (size_t i = 0; i < ARRAY_LEN(kinds_sql) && status == ST_OK; i++) {
        struct db_rows *rows = NULL;

        status = db_query(db, kinds_sql[i], NULL, &rows);
        if (status == ST_OK)
            add_taken_kinds(root, conf, rows);
        db_rows_free(rows);
    }
    return buf_failed(kinds) ? ST_NOMEM : status;
}

/* A configuration without sinks may not be the dispatcher's, and one with an error may lack some.
 * buf_release(&sinks->kinds) must follow in any case. */
static enum status find_sinks(struct db *db, const struct conf *conf, struct sinks *sinks)
{
    enum status status = sql_count(db, dispatched_sql, NULL, &sinks->dispatched);

    buf_init(&sinks->kinds, INT32_MAX);
    if (status != ST_OK || conf == NULL)
        return status;
    if (conf_sink_error(conf) != NULL)
        sinks->dispatched = 1; /* the cautious assumption */
    else if (conf->sink_count > 0)
        status = find_taken_kinds(db, conf, &sinks->kinds);
    return status;
}

static void bind_step(struct db_params *params, const struct purge *purge, enum conf_retained age,
                      int64_t from, const struct sinks *sinks)
{
    BIND(params, purge_step, .seconds = INT(purge->seconds[age]), .after_id = INT(from),
         .key_seconds = INT(purge->seconds[KEEP_RECEIPTS]),
         .message_seconds = purge->seconds[KEEP_MESSAGES] == KEEP_FOREVER
                                ? INT_NULL
                                : INT(purge->seconds[KEEP_MESSAGES]),
         .kinds = TEXT(sinks->kinds.len > 0 ? sinks->kinds.data : NULL),
         .dispatched = BOOL(sinks->dispatched != 0));
}

static enum status run_step(struct db *db, const struct purge_step *step, struct purge *purge,
                            const struct sinks *sinks)
{
    enum { DELETED, NEXT_START };
    int64_t from = 0;
    bool more = true;
    enum status status = ST_OK;

    while (more && !stop_requested()) {
        struct db_params params = {0};
        struct db_rows *rows;

        bind_step(&params, purge, step->age, from, sinks);
        status = run_batch(db, step->sql, &params, &rows);
        if (status != ST_OK)
            return status;
        purge->counts[step->count] += db_number(rows, 0, DELETED);
        more = db_value(rows, 0, NEXT_START) != NULL;
        from = db_number(rows, 0, NEXT_START);
        db_rows_free(rows);
    }
    return status;
}

static enum status run_steps(struct db *db, struct purge *purge)
{
    struct sinks sinks = {0};
    enum status status;

    db_until(db, clock_ms() + SCAN_MS);
    status = find_sinks(db, purge->conf, &sinks);
    for (size_t i = 0; i < ARRAY_LEN(steps) && status == ST_OK; i++) {
        if (purge->seconds[steps[i].age] != KEEP_FOREVER)
            status = run_step(db, &steps[i], purge, &sinks);
    }
    buf_release(&sinks.kinds);
    return status;
}

static enum status purge_batch(struct db *db, struct purge *purge, int64_t first_block)
{
    enum { PAYLOADS, RECEIPTS };
    struct db_rows *rows;
    enum status status = run_batch(db,
                                   SQL(purge_receipts, .first_block = INT(first_block),
                                       .end_block = INT(first_block + purge->batch_blocks),
                                       .payload_seconds = INT(purge->seconds[KEEP_PAYLOADS]),
                                       .key_seconds = INT(purge->seconds[KEEP_RECEIPTS])),
                                   &rows);

    if (status == ST_OK) {
        purge->counts[PURGED_PAYLOADS] += db_number(rows, 0, PAYLOADS);
        purge->counts[PURGED_RECEIPTS] += db_number(rows, 0, RECEIPTS);
        purge->batches_done++;
    }
    db_rows_free(rows);
    return status;
}

/* With nothing to purge, the first block still gets a batch, which reports missing privileges. */
static enum status purge_receipts(struct db *db, struct purge *purge)
{
    static const struct db_limits limits = {.statement_ms = SCAN_MS, .by_index = true};
    struct db_rows *starts = NULL;
    enum status status;
    int found;

    db_until(db, clock_ms() + SCAN_MS);
    status = db_transaction(db, &limits,
                            SQL(purge_batches, .blocks = INT(purge->batch_blocks),
                                .payload_seconds = INT(purge->seconds[KEEP_PAYLOADS]),
                                .key_seconds = INT(purge->seconds[KEEP_RECEIPTS])),
                            &starts);
    found = status == ST_OK ? db_rows_count(starts) : 0;
    purge->batches = found > 0 ? found : 1;
    while (status == ST_OK && purge->batches_done < purge->batches && !stop_requested()) {
        status = purge_batch(
            db, purge, found > 0 ? db_number(starts, purge->batches_done, DB_ONLY_COLUMN) : 0);
        if (purge->progress != NULL)
            purge->progress(purge, purge->context);
    }
    db_rows_free(starts);
    return status;
}

/* Counts the variants that await a review, and those that purge_variants_sql would change. */
static const char count_variants_sql[] =
    "SELECT count(payload) FILTER (WHERE pending),\n"
    "       count(*) FILTER (WHERE NOT pending AND received_at < now()\n"
    "         - make_interval(secs => CASE WHEN payload IS NULL THEN $2 ELSE $1 END))\n"
    "  FROM (SELECT *, :variant_pending AS pending FROM webhook_variants AS v) AS variants";

static enum status count_variants(struct db *db, struct purge *purge, int64_t *due)
{
    enum { PENDING, DUE };
    struct db_params params = {0};
    struct db_rows *rows;
    enum status status;

    db_int(&params, purge->seconds[KEEP_PAYLOADS]);
    db_int(&params, purge->seconds[KEEP_RECEIPTS]);
    status = sql_query(db, count_variants_sql, &params, &rows);
    if (status == ST_OK) {
        purge->pending_variants = db_number(rows, 0, PENDING);
        *due = db_number(rows, 0, DUE);
    }
    db_rows_free(rows);
    return status;
}

static enum status count_untaken(struct db *db, struct purge *purge)
{
    struct db_params params = {0};
    struct sinks sinks = {0};
    enum status status = find_sinks(db, purge->conf, &sinks);

    bind_step(&params, purge, KEEP_RECEIPTS, 0, &sinks);
    if (status == ST_OK)
        status = sql_count(db, purge_untaken_preview_sql, &params, &purge->counts[PURGED_UNTAKEN]);
    buf_release(&sinks.kinds);
    return status;
}

enum status purge_preview(struct db *db, struct purge *purge)
{
    struct db_rows *rows;
    enum status status;

    db_until(db, clock_ms() + SCAN_MS);
    status = sql_query(db,
                       SQL(purge_preview, .payload_seconds = INT(purge->seconds[KEEP_PAYLOADS]),
                           .key_seconds = INT(purge->seconds[KEEP_RECEIPTS]),
                           .dead_letter_seconds = INT(purge->seconds[KEEP_DEAD_LETTERS]),
                           .message_seconds = INT(purge->seconds[KEEP_MESSAGES]),
                           .review_seconds = INT(purge->seconds[KEEP_REVIEWS])),
                       &rows);
    for (int count = 0; count < PURGED_VARIANTS && status == ST_OK; count++)
        purge->counts[count] = db_number(rows, 0, count);
    db_rows_free(rows);
    if (status == ST_OK)
        status = count_untaken(db, purge);
    return status == ST_OK ? count_variants(db, purge, &purge->counts[PURGED_VARIANTS]) : status;
}

/* Indexes the new receipts, so that the next search does not have to, and drops the words of
 * the purged ones. */
static enum status update_index(struct db *db, const struct purge *purge)
{
    enum status status = search_index_complete(db, purge->index_progress);

    return status == ST_OK && !stop_requested()
               ? search_index_prune(db, purge->seconds[KEEP_PAYLOADS])
               : status;
}

static const char logged_sql[] =
    "SELECT count(*) FROM (SELECT command FROM hookonce_actions WHERE command LIKE 'purge%'\n"
    "                       ORDER BY id DESC LIMIT 1) AS last WHERE command = $1";

/* Returns whether the last purge in the audit log had these options; false if it cannot be read. */
static bool is_logged(struct db *db, const struct actor *actor)
{
    struct db_params params = {0};
    int64_t same = 0;

    db_text(&params, actor->command);
    return db_count(db, logged_sql, &params, &same) == ST_OK && same > 0;
}

static enum status log_purge(struct db *db, const struct purge *purge, struct actor *actor)
{
    char note[128];
    int64_t changed = 0;
    enum status status = ST_OK;

    for (int count = 0; count < PURGED_OTHER; count++)
        changed += purge->counts[count];
    snprintf(note, sizeof(note), "%" PRId64 " payloads redacted, %" PRId64 " receipts deleted",
             purge->counts[PURGED_PAYLOADS], purge->counts[PURGED_RECEIPTS]);
    actor->note = note;
    if (changed > 0 || (purge->logs_options && !is_logged(db, actor)))
        status = audit_record(db, actor, changed);
    actor->note = NULL;
    return status;
}

enum status purge_run(struct db *db, struct purge *purge, struct actor *actor)
{
    int64_t still_due;
    enum status status = run_steps(db, purge);

    if (status == ST_OK)
        status = count_variants(db, purge, &still_due);
    if (status == ST_OK)
        status = purge_receipts(db, purge);
    if (status == ST_OK && !stop_requested())
        status = update_index(db, purge);
    return status == ST_OK ? log_purge(db, purge, actor) : status;
}
