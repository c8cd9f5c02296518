#include "sink_queue.h"

#include "common/clock.h"
#include "common/jsonbuild.h"
#include "common/jsontext.h"
#include "common/log.h"
#include "outbox/review_reasons.h"
#include "outbox/sink_state.h"

#include <stdio.h>

extern const char sink_queue_plan_sql[], sink_queue_privileges_sql[], sink_queue_claim_sql[],
    sink_queue_history_sql[], sink_queue_record_sql[], sink_queue_held_sql[],
    sink_queue_sweep_sql[], sink_queue_remember_sql[], sink_queue_keep_errors_sql[];

/* A claim that has caught up starts this much before its cursor, because a delivery becomes visible
 * only some time after it is due: when its transaction commits. */
#define OVERLAP_US 1000000

/* The statements of one transaction. */
struct batch {
    struct db_statement statements[5];
    int count;
};

/* Returns the statement's index. */
static int batch_add(struct batch *batch, const char *sql, const struct db_params *params)
{
    if (batch->count == 0)
        batch->statements[batch->count++] = (struct db_statement){sink_queue_plan_sql, NULL};
    batch->statements[batch->count] = (struct db_statement){sql, params};
    return batch->count++;
}

/* *rows gets the result of the statement with the index wanted. */
static enum status batch_run(struct db *db, const struct batch *batch, int wanted,
                             struct db_rows **rows)
{
    static const struct db_limits limits = {
        .statement_ms = 5000, .lock_ms = 2000, .by_index = true};
    struct db_rows *results[ARRAY_LEN(batch->statements)] = {NULL};
    enum status status = db_batch(db, &limits, batch->statements, batch->count, results);

    for (int i = 0; i < batch->count; i++) {
        if (i != wanted)
            db_rows_free(results[i]);
    }
    *rows = results[wanted];
    return status;
}

enum status sink_queue_query_after(struct db *db, const struct db_statement *first, const char *sql,
                                   const struct db_params *params, struct db_rows **rows)
{
    struct batch batch = {0};

    if (first != NULL)
        batch_add(&batch, first->sql, first->params);
    return batch_run(db, &batch, batch_add(&batch, sql, params), rows);
}

enum status sink_queue_query(struct db *db, const char *sql, const struct db_params *params,
                             struct db_rows **rows)
{
    return sink_queue_query_after(db, NULL, sql, params, rows);
}

enum status sink_queue_count(struct db *db, const char *sql, const struct db_params *params,
                             int *count)
{
    struct db_rows *rows;
    enum status status = sink_queue_query(db, sql, params, &rows);

    if (status == ST_OK)
        *count += (int)db_number(rows, 0, 0);
    db_rows_free(rows);
    return status;
}

enum status sink_queue_check_privileges(struct db *db)
{
    struct db_rows *rows;
    enum status status = sink_queue_query(db, sink_queue_privileges_sql, NULL, &rows);

    db_rows_free(rows);
    return status;
}

void sink_cursor_begin(struct sink_cursor *c)
{
    if (!c->partial || rescan_due(&c->rescan, !c->caught_up))
        *c = (struct sink_cursor){.rescan = c->rescan};
}

void sink_cursor_pass(struct sink_cursor *c, int64_t due_us, int64_t message_id)
{
    if (due_us > c->due_us || (due_us == c->due_us && message_id > c->message_id)) {
        c->due_us = due_us;
        c->message_id = message_id;
    }
}

void sink_cursor_end(struct sink_cursor *c, int64_t began, bool caught_up)
{
    if (!c->partial)
        rescan_done(&c->rescan, began);
    c->partial = true;
    c->caught_up = caught_up;
}

static struct jsonbuild add_tier(struct jsonbuild tiers, enum tier tier, int most)
{
    const struct jsonbuild options = jsonbuild_add(tiers, NULL, json_object_new_object());

    jsonbuild_add(options, "retries", json_object_new_boolean(tier == TIER_RETRIES));
    jsonbuild_number(options, "most", most);
    return options;
}

static void add_cursor(struct jsonbuild options, const struct sink_cursor *cursor)
{
    jsonbuild_number(options, "due_us", cursor->due_us - (cursor->caught_up ? OVERLAP_US : 0));
    jsonbuild_number(options, "after_id", cursor->message_id);
    jsonbuild_add(options, "caught_up", json_object_new_boolean(cursor->caught_up));
}

static void add_claim(struct jsonbuild root, const char *sink, const struct sink_claim *claim)
{
    const struct sink_demand *demand = &claim->demand;
    const struct jsonbuild options = jsonbuild_add(root, sink, json_object_new_object());
    const struct jsonbuild tiers = jsonbuild_add(options, "tiers", json_object_new_array());

    jsonbuild_number(options, "most", demand->most);
    if (demand->newest)
        jsonbuild_add(add_tier(tiers, TIER_UNTRIED, 1), "newest", json_object_new_boolean(true));
    for (int i = 0; i < TIERS; i++) {
        enum tier tier = demand->order[i];
        const struct jsonbuild tier_options = add_tier(tiers, tier, demand->of_tier[tier]);

        if (claim->cursors[tier].partial)
            add_cursor(tier_options, &claim->cursors[tier]);
    }
}

enum status sink_queue_claim(struct db *db, const struct outbox_policy *policy,
                             const struct conf *conf, const struct sink_claim *claims,
                             struct db_rows **rows)
{
    struct db_params params = {0};
    struct buf json, sources;
    const struct jsonbuild root = {json_object_new_object(), &json};
    enum status status;

    buf_init(&json, INT32_MAX);
    buf_init(&sources, INT32_MAX);
    for (int i = 0; i < conf->sink_count; i++) {
        if (claims[i].demand.most > 0)
            add_claim(root, conf->sinks[i].name, &claims[i]);
        if (conf->sinks[i].forwarded != NULL)
            buf_format(&sources, "%s %s\n", conf->sinks[i].name, conf->sinks[i].forwarded->name);
    }
    jsonbuild_finish(root);
    db_json(&params, json.data, json.len);
    db_int(&params, policy->lease_seconds);
    db_int(&params, policy->max_attempts);
    db_text(&params, sources.data);
    status = buf_failed(&json) || buf_failed(&sources)
                 ? ST_NOMEM
                 : sink_queue_query(db, sink_queue_claim_sql, &params, rows);
    buf_release(&sources);
    buf_release(&json);
    return status;
}

static bool is_to_record(const struct attempt *a)
{
    return a->state >= ATTEMPT_ENDED || a->renewing;
}

/* An attempt may have failed although a newer forward supersedes it, or a mark confirms it. */
static bool has_failed(const struct attempt *a)
{
    return a->state >= ATTEMPT_ENDED && a->result.error[0] != '\0' && !a->marked_earlier;
}

static bool is_to_remember(const struct attempt *a)
{
    return a->remembered && a->state == ATTEMPT_ENDED && !a->result.delivered;
}

static void add_failure(struct jsonbuild out, const struct attempt *a)
{
    jsonbuild_text(out, "error", a->result.error);
    jsonbuild_number(out, "started_ms_ago", clock_ms() - a->since);
    jsonbuild_number(out, "duration_ms", a->ms);
    jsonbuild_number(out, "status", a->result.status);
    jsonbuild_text(out, "destination", a->result.destination);
}

static void add_contradiction(struct jsonbuild out, const struct attempt *a)
{
    jsonbuild_text(out, "error", a->result.error);
    jsonbuild_text(out, "reason", REVIEW_CONTRADICTION);
    jsonbuild_text(out, "advice", "also marked as applied; replay it if the effect is missing");
}

static void add_outcome(struct jsonbuild root, const struct attempt *a,
                        const struct outbox_policy *policy)
{
    const struct jsonbuild out = jsonbuild_add(root, a->message.token, json_object_new_object());
    const char *reason = attempt_dead_reason(a, policy->max_attempts);

    jsonbuild_number(out, "row", a->row);
    if (has_failed(a))
        add_failure(out, a);
    if (a->result.echo == ECHO_KEY)
        jsonbuild_add(out, "echoed", json_object_new_boolean(true));
    if (attempt_is_contradictory(a))
        add_contradiction(out, a);
    if (is_to_remember(a)) {
        jsonbuild_add(out, "failed_itself", json_object_new_boolean(a->result.failed_itself));
        jsonbuild_add(out, "unconfirmed", json_object_new_boolean(a->unconfirmed));
    }
    if (a->state == ATTEMPT_SKIPPED || a->result.delivered) {
        jsonbuild_text(out, "outcome", a->state == ATTEMPT_SKIPPED ? "skipped" : "delivered");
        return;
    }
    jsonbuild_add(out, "seen", json_object_new_boolean(attempt_seen(a)));
    if (a->state != ATTEMPT_ENDED) {
        jsonbuild_text(out, "outcome", a->state == ATTEMPT_RUNNING ? "running" : "returned");
        jsonbuild_number(out, "wait", a->state == ATTEMPT_RUNNING ? policy->lease_seconds : 0);
        return;
    }
    jsonbuild_text(out, "outcome", reason != NULL ? "dead" : "failed");
    jsonbuild_add(out, "wait", json_object_new_double(attempt_backoff(a)));
    jsonbuild_text(out, "reason", reason);
}

static bool any(const struct attempt *list, bool (*test)(const struct attempt *))
{
    while (list != NULL && !test(list))
        list = list->next;
    return list != NULL;
}

/* Runs sink_queue_record_sql, and around it the statements that only failures need. */
static enum status run_record(struct db *db, const struct attempt *list, const struct buf *json,
                              bool history, struct db_rows **rows)
{
    struct db_params params = {0};
    struct batch batch = {0};
    int record;

    db_json(&params, json->data, json->len);
    if (history && any(list, has_failed))
        batch_add(&batch, sink_queue_history_sql, &params);
    record = batch_add(&batch, sink_queue_record_sql, &params);
    if (any(list, is_to_remember))
        batch_add(&batch, sink_queue_remember_sql, &params);
    if (any(list, attempt_is_contradictory))
        batch_add(&batch, sink_queue_keep_errors_sql, &params);
    return batch_run(db, &batch, record, rows);
}

enum status sink_queue_record(struct db *db, const struct outbox_policy *policy,
                              struct attempt *list, bool history)
{
    struct db_rows *rows = NULL;
    struct buf json;
    const struct jsonbuild root = {json_object_new_object(), &json};
    enum status status;

    buf_init(&json, INT32_MAX);
    for (const struct attempt *a = list; a != NULL; a = a->next) {
        if (is_to_record(a))
            add_outcome(root, a, policy);
    }
    jsonbuild_finish(root);
    status = buf_failed(&json) ? ST_NOMEM : run_record(db, list, &json, history, &rows);
    for (struct attempt *a = list; status == ST_OK && a != NULL; a = a->next) {
        const char *held =
            is_to_record(a) ? jsontext_member(db_value(rows, 0, 0), a->message.token) : NULL;

        if (held != NULL)
            a->record = held[0] == 't' ? RECORD_DONE : RECORD_LEASE_LOST;
    }
    db_rows_free(rows);
    buf_release(&json);
    return status;
}

enum status sink_queue_hold(struct db *db, const struct attempt *a)
{
    const char *tenant = attempt_tenant_destination(a);
    int seconds = attempt_hold_seconds(a);
    bool gone = seconds == HOLD_GONE_SECONDS;
    char name[CONF_ENDPOINT_MAX + 1];
    enum status status;

    snprintf(name, sizeof(name), "%s%s%s", a->sink->name, tenant != NULL ? "/" : "",
             tenant != NULL ? tenant : "");
    status = sink_state_fail(db, name, a->result.error, a->message.id, gone ? 0 : seconds);
    if (status == ST_OK && gone)
        log_say("sink %s is stopped: the receiver responded with 410 Gone. Its messages wait for "
                "hookonce outbox resume %s",
                name, name);
    return status;
}

enum status sink_queue_explain_holds(struct db *db)
{
    struct sink_holds holds = {0};
    enum status status = sink_holds_load(db, &holds);

    for (int i = 0, noted = 0; status == ST_OK && i < holds.count; i++) {
        const struct sink_hold hold = sink_holds_at(&holds, i);
        struct db_params params = {0};
        char why[SINK_HOLD_TEXT_MAX];

        db_text(&params, hold.name);
        db_text(&params, sink_hold_text(&hold, why));
        if (hold.state != SINK_THROTTLED)
            status = sink_queue_count(db, sink_queue_held_sql, &params, &noted);
    }
    sink_holds_release(&holds);
    return status;
}

enum status sink_queue_sweep(struct db *db, const struct outbox_policy *policy, int *dead)
{
    static const struct db_limits limits = {.statement_ms = 25000, .lock_ms = 2000};
    struct db_params params = {0};
    int64_t count = 0;
    enum status status = db_begin(db, &limits);

    db_int(&params, policy->max_attempts);
    if (status == ST_OK)
        status = db_end(db, db_count(db, sink_queue_sweep_sql, &params, &count));
    *dead = (int)count;
    return status;
}
