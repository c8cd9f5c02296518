#include "inbox/receive.h"

#include "common/clock.h"
#include "common/random.h"
#include "duplicates.h"
#include "inbox/pipeline.h"
#include "inbox/statement.h"

#include <stdio.h>
#include <string.h>

enum {
    TRIES = 3,         /* of an event that the statement keeps leaving out */
    FALLBACK_MS = 750, /* reserved for the receipt, even if a function traps its timeout */
    BACKOFF_FIRST_MS = 1000,
    BACKOFF_MAX_MS = 300000,
};

const struct db_limits inbox_limits = {.statement_ms = 4000};

/* An event on its way to COMMIT. */
struct job {
    struct db *db;
    const struct db_limits *limits;
    struct receive_item item;
    const char *first_sql;      /* only in a trial */
    struct db_rows *first_rows; /* its result */
};

/* Sends BEGIN, the statement and COMMIT in one round trip. ST_OK: the server confirmed the COMMIT.
 */
static enum status run_statement(struct job *job)
{
    struct receive_item *item = &job->item;
    struct db_statement statements[] = {{job->first_sql, NULL}, {NULL, &item->params}};
    struct db_rows *rows[] = {NULL, NULL};
    int first = job->first_sql == NULL;
    enum status status = item_prepare(item);

    if (status != ST_OK)
        return status;
    statements[1].sql = item->sql;
    status = db_batch(job->db, job->limits, statements + first, 2 - first, rows + first);
    if (status == ST_OK && !job->limits->trial)
        pipeline_wake(job->db, &rows[1], 1);
    if (status == ST_OK)
        item_read(item, rows[1]);
    db_rows_free(job->first_rows);
    job->first_rows = rows[0];
    db_rows_free(rows[1]);
    return status;
}

/* Returns whether the bound function asked to park the event, and then the reason. Only here do the
 * two SQLSTATEs have that meaning: anywhere else they are ordinary failures. */
static bool asks_to_park(const char *error, struct park *park)
{
    bool wants_object = strncmp(error, "HK002 ", 6) == 0;

    if (!wants_object && strncmp(error, "HK001 ", 6) != 0)
        return false;
    snprintf(park->why, sizeof(park->why), "%s", wants_object ? PARK_WANTS_OBJECT : error + 6);
    return true;
}

/* A function's request to park is an error, which has rolled back the receipt too. So the receipt
 * is written again, with a review and without the function. */
static enum status run_or_park(struct job *job)
{
    enum status status = run_statement(job);

    if (status != ST_DB_SQL || !asks_to_park(db_error(job->db), &job->item.parked))
        return status;
    job->item.action = ACTION_PARK;
    return run_statement(job);
}

/* Counts the delivery if the event has a receipt, under its own id or its older one. */
static enum status count_redelivery(struct job *job)
{
    const struct receipt *receipt = &job->item.receipt;
    struct db_arrays events = {0};
    struct db_rows *rows;
    enum status status;

    duplicates_add(&events, receipt);
    status =
        duplicates_commit(job->db, job->limits->statement_ms, receipt, &events, NULL, true, &rows);
    if (status == ST_OK && db_rows_count(rows) > 0)
        item_duplicate(&job->item, db_true(rows, 0, REDELIVERY_OTHER_BODY));
    db_rows_free(rows);
    db_arrays_release(&events);
    return status;
}

/* Runs the statement, which is nearly always all that is needed. It leaves a new event out for one
 * of three reasons. Its body differs from its receipt's, or an earlier release stored it under an
 * older id: then it is a redelivery. Otherwise a prediction was wrong, and is dropped. */
static enum status commit_event(struct job *job)
{
    struct receive_item *item = &job->item;
    bool may_be_left_out = item->receipt.row == ROW_NEW && !job->limits->trial;
    enum status status = item->receipt.left_out ? ST_OK : run_or_park(job);

    for (int tries = 1; status == ST_OK && !item->done && may_be_left_out; tries++) {
        status = tries > TRIES ? ST_DB_RETRY : count_redelivery(job);
        if (status != ST_OK || item->done)
            break;
        item->receipt.expected = BINDING_UNKNOWN;
        item->has_no_older_receipt = true;
        status = run_or_park(job);
    }
    return status;
}

static enum status receive(struct db *db, const struct db_limits *limits,
                           const struct receipt *receipt, enum action action, const char *reason,
                           struct receive_result *result)
{
    struct job job = {db, limits,
                      .item = {.receipt = *receipt, .action = action, .reason = reason}};
    enum status status = commit_event(&job);

    item_result(&job.item, result);
    return status;
}

enum status receive_sync(struct db *db, const struct receipt *receipt,
                         struct receive_result *result)
{
    return receive(db, &inbox_limits, receipt, ACTION_APPLY, NULL, result);
}

enum status receive_async(struct db *db, const struct receipt *receipt,
                          struct receive_result *result)
{
    return receive(db, &inbox_limits, receipt, ACTION_QUEUE, NULL, result);
}

enum status receive_filtered(struct db *db, const struct receipt *receipt, const char *why,
                             struct receive_result *result)
{
    return receive(db, &inbox_limits, receipt, ACTION_IGNORE, why, result);
}

enum status receive_apply(struct db *db, const struct db_limits *limits,
                          const struct receipt *receipt, struct receive_result *result)
{
    return receive(db, limits, receipt, ACTION_APPLY, NULL, result);
}

enum status receive_trial(struct db *db, int statement_ms, const char *first_sql,
                          struct db_rows **first_rows, const struct receipt *receipt,
                          struct receive_result *result)
{
    const struct db_limits limits = {.statement_ms = statement_ms, .trial = true};
    struct job job = {
        db, &limits, {.receipt = *receipt, .action = ACTION_APPLY}, .first_sql = first_sql};
    enum status status = commit_event(&job);

    *first_rows = job.first_rows;
    item_result(&job.item, result);
    return status;
}

int64_t receive_backoff_us(int attempts)
{
    return (uint32_t)random_bits() %
           (backoff_ms(BACKOFF_FIRST_MS, BACKOFF_MAX_MS, attempts) * 1000);
}

/* Mode auto */

/* Returns whether the effect may have caused a failure. ST_DB_DOWN includes a full disk, which may
 * be the effect's too: a limit for temporary files, or a missing library. */
static bool effect_may_have_failed(enum status status)
{
    return status == ST_DB_SQL || status == ST_DB_SCHEMA || status == ST_DB_TIMEOUT ||
           status == ST_DB_RETRY || status == ST_DB_DOWN;
}

/* Commits the receipt with the session's last error as its first attempt. */
static enum status record_failure(struct db *db, const struct receipt *receipt,
                                  struct receive_result *result)
{
    struct job job = {db, &inbox_limits, .item = {.receipt = *receipt, .action = ACTION_FAIL}};
    char error[DB_ERROR_MAX];
    enum status status;

    snprintf(error, sizeof(error), "%s", db_error(db));
    job.item.reason = error;
    job.item.delay_us = receive_backoff_us(1);
    job.item.receipt.left_out = false;
    status = db_ready(db); /* the failure may have ended the session */
    if (status == ST_OK)
        status = commit_event(&job);
    item_result(&job.item, result);
    memcpy(result->failure, error, sizeof(error));
    return status;
}

static enum status apply_or_record(struct db *db, const struct receipt *receipt, int limit_ms,
                                   struct receive_result *result)
{
    const struct db_limits limits = {.statement_ms = limit_ms};
    const int64_t deadline = db_deadline(db);
    enum status status;

    db_until(db, deadline - FALLBACK_MS);
    status = receive_apply(db, &limits, receipt, result);
    db_until(db, deadline);
    if (!effect_may_have_failed(status))
        return status;
    if (receipt->row == ROW_NEW || status != ST_DB_TIMEOUT)
        return record_failure(db, receipt, result);
    /* The receipt is safe, and the delivery's time ran out: that is not a failed attempt. */
    result->outcome = OUTCOME_ACCEPTED;
    snprintf(result->failure, sizeof(result->failure), "%s", db_error(db));
    return ST_OK;
}

/* Commits the receipt with its effect if no function is bound and no lock is in the way. */
static bool applied_quickly(struct db *db, const struct receipt *receipt,
                            struct receive_result *result)
{
    static const struct db_limits limits = {.statement_ms = 1000, .lock_ms = 50};
    struct job job = {db, &limits, .item = {.receipt = *receipt, .action = ACTION_APPLY}};

    job.item.receipt.expected = BINDING_NONE;
    if (run_statement(&job) != ST_OK || !job.item.done)
        return false;
    item_result(&job.item, result);
    return true;
}

/* Commits the receipt and its ordered forwards before the handler runs. A slow handler would
 * otherwise hold the aggregate's lock, and other deliveries could not even be stored. */
static enum status record_then_apply(struct db *db, const struct receipt *receipt, int limit_ms,
                                     struct receive_result *result)
{
    struct receipt stored = *receipt;
    enum status status = db_ready(db);

    if (status == ST_OK)
        status = receive_async(db, receipt, result);
    if (status != ST_OK || result->outcome != OUTCOME_ACCEPTED)
        return status;
    stored.row = ROW_UNCLAIMED;
    stored.expected = BINDING_UNKNOWN;
    stored.left_out = false;
    status = apply_or_record(db, &stored, limit_ms, result);
    if (status != ST_OK || result->outcome != OUTCOME_PARKED)
        result->outcome = OUTCOME_ACCEPTED; /* a worker does what is left */
    return ST_OK;
}

enum status receive_auto(struct db *db, const struct receipt *receipt, int limit_ms,
                         struct receive_result *result)
{
    if (!receipt->ordered || receipt->row != ROW_NEW)
        return apply_or_record(db, receipt, limit_ms, result);
    if (applied_quickly(db, receipt, result))
        return ST_OK;
    return record_then_apply(db, receipt, limit_ms, result);
}
