#include "single_queue.h"

#include "common/clock.h"
#include "common/jsonbuild.h"
#include "common/jsontext.h"
#include "outbox/sink_state.h"
#include "sink_queue.h"

#include <stdlib.h>

extern const char single_queue_claim_sql[], single_queue_record_sql[];

enum { DELIVERED_TO = CLAIM_SINK, SEEN_BY }; /* further columns of the claim */
enum { SPARE_SECONDS = 20, HELD_SECONDS = 60 };

/* The lease is not renewed, so it outlasts every timeout. */
static enum status claim(const struct flight *f, struct db_rows **rows)
{
    struct db_params params = {0};
    int lease = f->policy->lease_seconds;

    for (int i = 0; i < f->conf->sink_count; i++) {
        if (f->conf->sinks[i].timeout_ms / 1000 >= lease)
            lease = f->conf->sinks[i].timeout_ms / 1000 + SPARE_SECONDS;
    }
    db_int(&params, lease);
    db_int(&params, f->policy->max_attempts);
    return sink_queue_query(f->db, single_queue_claim_sql, &params, rows);
}

static void read_seen(struct attempt *a, const char *seen_by)
{
    const char *later =
        seen_by == NULL || seen_by[0] != '{' ? "0" : jsontext_member(seen_by, a->sink->name);

    if (a->seen_seconds >= 0)
        a->seen_seconds = later == NULL ? -1 : llabs(a->seen_seconds - strtoll(later, NULL, 10));
}

/* Makes an attempt for each sink that still needs the message. */
static enum status list_attempts(const struct conf *conf, const struct db_rows *rows,
                                 struct attempt **list)
{
    for (int i = 0; i < conf->sink_count; i++) {
        if (!conf_sink_takes(&conf->sinks[i], db_value(rows, 0, CLAIM_AGGREGATE_TYPE),
                             db_value(rows, 0, CLAIM_EVENT_TYPE), db_value(rows, 0, DELIVERED_TO)))
            continue;
        *list = attempt_new(rows, 0, &conf->sinks[i], 0);
        if (*list == NULL)
            return ST_NOMEM;
        read_seen(*list, db_value(rows, 0, SEEN_BY));
        list = &(*list)->next;
    }
    return ST_OK;
}

static void run_attempts(const struct flight *f, const struct sink_holds *holds,
                         struct attempt *list)
{
    for (struct attempt *a = list; a != NULL; a = a->next) {
        if (sink_holds_find(holds, a->sink->name).state == SINK_ACTIVE && flight_serves(f, a->sink))
            attempt_start(a, f->pool);
    }
    for (const struct attempt *a = list; a != NULL; a = a->next) {
        while (a->state == ATTEMPT_RUNNING)
            attempt_collect(f->pool, a->sink->timeout_ms);
    }
}

static void add_result(struct jsonbuild root, const struct attempt *a, const struct sink_hold *hold,
                       int max_attempts)
{
    const struct jsonbuild out = jsonbuild_add(root, NULL, json_object_new_object());
    char why[SINK_HOLD_TEXT_MAX];

    jsonbuild_text(out, "sink", a->sink->name);
    jsonbuild_text(out, "outcome",
                   a->result.delivered         ? "delivered"
                   : a->state == ATTEMPT_ENDED ? "failed"
                                               : "held");
    if (a->result.delivered)
        return;
    if (attempt_seen(a))
        jsonbuild_number(out, "seen", a->seen_seconds < 0 ? 0 : a->seen_seconds);
    if (a->state == ATTEMPT_ENDED) {
        jsonbuild_text(out, "error", a->result.error);
        jsonbuild_text(out, "reason", attempt_dead_reason(a, max_attempts));
        jsonbuild_add(out, "wait", json_object_new_double(attempt_backoff(a)));
    } else {
        jsonbuild_text(out, "error", hold->state == SINK_ACTIVE ? NULL : sink_hold_text(hold, why));
        jsonbuild_number(out, "wait",
                         hold->state == SINK_THROTTLED ? hold->seconds_left : HELD_SECONDS);
    }
}

/* The parameters are those of single_queue_record.sql. Schema versions before 8 lack the column. */
static const char seen_sql[] =
    "UPDATE outbox SET seen_by = (\n"
    "  SELECT jsonb_object_agg(sink, greatest(0, extract(epoch FROM now() - first_sent_at)::bigint - seen))\n"
    "    FROM jsonb_to_recordset($3) AS r (sink text, seen bigint) WHERE seen IS NOT NULL)\n"
    " WHERE id = $1 AND lease_token = $2 AND $3 @? '$[*].seen'";

/* Unblocks the aggregate's next message once $1 is published. */
static const char next_sql[] =
    "UPDATE outbox SET available_at = now() WHERE id = (\n"
    "  SELECT id FROM outbox WHERE available_at = 'infinity' AND attempts = 0 AND id = (\n"
    "    SELECT (SELECT id FROM outbox WHERE published_at IS NULL AND aggregate_type = o.aggregate_type\n"
    "               AND aggregate_id BETWEEN o.aggregate_id AND o.aggregate_id\n"
    "             ORDER BY aggregate_id, id LIMIT 1)\n"
    "      FROM outbox AS o WHERE id = $1) FOR UPDATE SKIP LOCKED)";

/* Tries for the policy's grace period. *recorded: the lease still held. */
static enum status record(const struct flight *f, const struct db_rows *message,
                          const struct buf *results, bool *recorded)
{
    static const struct db_limits limits = {
        .statement_ms = 5000, .lock_ms = 2000, .by_index = true};
    struct db_params params = {0};
    const struct db_statement steps[] = {
        {seen_sql, &params}, {single_queue_record_sql, &params}, {next_sql, &params}};
    struct db_rows *rows[] = {NULL, NULL, NULL};
    int first = db_value(message, 0, SEEN_BY) == NULL;
    int64_t until = clock_ms() + f->policy->grace_ms;
    enum status status = ST_OK;

    db_int(&params, db_number(message, 0, CLAIM_ROW));
    db_int(&params, db_number(message, 0, CLAIM_TOKEN));
    db_json(&params, results->data, results->len);
    do {
        if (status != ST_OK)
            clock_jitter(QUEUE_POLL_MS, 2 * QUEUE_POLL_MS, until);
        db_until(f->db, clock_ms() + SINK_QUEUE_MS);
        status = db_ready(f->db);
        if (status == ST_OK)
            status = db_batch(f->db, &limits, steps + first, 3 - first, rows + first);
    } while (status != ST_OK && clock_left(until) > 0);
    *recorded = status == ST_OK && db_rows_count(rows[1]) > 0;
    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        db_rows_free(rows[i]);
    return status;
}

static enum status report(const struct flight *f, const struct sink_holds *holds,
                          const struct db_rows *message, struct attempt *list)
{
    struct buf json;
    const struct jsonbuild root = {json_object_new_array(), &json};
    bool recorded = false;
    enum status status;

    buf_init(&json, INT32_MAX);
    for (const struct attempt *a = list; a != NULL; a = a->next) {
        const struct sink_hold hold = sink_holds_find(holds, a->sink->name);

        add_result(root, a, &hold, f->policy->max_attempts);
    }
    jsonbuild_finish(root);
    status = buf_failed(&json) ? ST_NOMEM : record(f, message, &json, &recorded);
    buf_release(&json);
    if (list == NULL && recorded)
        attempt_log_ignored(db_value(message, 0, CLAIM_ID), db_value(message, 0, CLAIM_EVENT_TYPE),
                            db_value(message, 0, CLAIM_AGGREGATE_ID));
    for (struct attempt *a = list; a != NULL; a = a->next) {
        a->record = recorded ? RECORD_DONE : RECORD_LEASE_LOST;
        if (a->state == ATTEMPT_ENDED)
            attempt_log(a, f->policy->max_attempts);
        if (status == ST_OK)
            status = sink_queue_hold(f->db, a);
    }
    return status;
}

static enum status send_message(const struct flight *f, const struct db_rows *message)
{
    struct sink_holds holds = {0};
    struct attempt *list = NULL;
    enum status status = sink_holds_load(f->db, &holds);

    if (status == ST_OK)
        status = list_attempts(f->conf, message, &list);
    if (status == ST_OK) {
        run_attempts(f, &holds, list);
        status = report(f, &holds, message, list);
    }
    for (struct attempt *next; list != NULL; list = next) {
        next = list->next;
        attempt_free(list);
    }
    sink_holds_release(&holds);
    return status;
}

enum status single_queue_send(const struct flight *f, bool *again)
{
    struct db_rows *rows;
    enum status status = claim(f, &rows);

    *again = status == ST_OK && db_rows_count(rows) > 0;
    if (*again && db_value(rows, 0, CLAIM_ROW) != NULL)
        status = send_message(f, rows);
    db_rows_free(rows);
    return status;
}
