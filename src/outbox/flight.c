#include "flight.h"

#include "common/clock.h"
#include "common/log.h"
#include "common/stop.h"
#include "forward.h"
#include "sink_queue.h"

#include <string.h>

static struct lane *lane_of(struct flight *f, const struct attempt *a)
{
    return &f->lanes[a->sink - f->conf->sinks];
}

/* Offers the claimed attempts of one lane, or with NULL of all, to their lanes. */
static void offer(struct flight *f, const struct lane *only, bool closing)
{
    for (struct attempt *a = f->attempts; a != NULL; a = a->next) {
        if (a->state == ATTEMPT_CLAIMED && (only == NULL || only == lane_of(f, a)))
            lane_offer(lane_of(f, a), a, f->pool, closing);
    }
}

static bool any_in_state(const struct flight *f, enum attempt_state state)
{
    for (const struct attempt *a = f->attempts; a != NULL; a = a->next) {
        if (a->state == state)
            return true;
    }
    return false;
}

static bool has_results(const struct flight *f)
{
    return any_in_state(f, ATTEMPT_ENDED) || any_in_state(f, ATTEMPT_SKIPPED) ||
           any_in_state(f, ATTEMPT_RETURNED);
}

bool flight_is_stalled(const struct flight *f)
{
    return f->unrecorded && !any_in_state(f, ATTEMPT_RUNNING) && !any_in_state(f, ATTEMPT_CLAIMED);
}

/* Returns whether the policy allows sending to the sink. */
static bool serves(const struct flight *f, const struct conf_sink *sink)
{
    return f->policy->timeout_max_ms == 0 || sink->timeout_ms <= f->policy->timeout_max_ms;
}

/* Fills in how many messages each sink wants; returns whether any does. */
static bool count_wanted(const struct flight *f, int batch, int *wanted)
{
    bool any = false;

    for (int i = 0; i < f->conf->sink_count; i++) {
        wanted[i] = serves(f, &f->conf->sinks[i]) ? lane_wants(&f->lanes[i], batch) : 0;
        any = any || wanted[i] > 0;
    }
    return any;
}

bool flight_has_room(const struct flight *f)
{
    int wanted[CONF_SINKS_MAX];

    return count_wanted(f, 1, wanted);
}

/* Makes the list of a claim's attempts, and counts them off wanted. */
static enum status read_claim(struct flight *f, const struct db_rows *rows, int64_t lease_until,
                              int *wanted, struct attempt **list)
{
    for (int row = 0; row < db_rows_count(rows); row++) {
        int i = 0;

        while (strcmp(f->conf->sinks[i].name, db_value(rows, row, CLAIM_SINK)) != 0)
            i++;
        *list = attempt_new(rows, row, &f->conf->sinks[i], lease_until);
        if (*list == NULL)
            return ST_NOMEM; /* the rest is due again when the lease ends */
        sink_cursor_pass(&f->cursors[i], db_number(rows, row, CLAIM_DUE_US), (*list)->row);
        list = &(*list)->next;
        wanted[i]--;
    }
    return ST_OK;
}

/* Takes over a list of new attempts. Those that are still ATTEMPT_CLAIMED are started or, with
 * closing, returned; the others are only recorded. */
static void admit(struct flight *f, struct attempt *list, bool closing)
{
    struct attempt **end = &f->attempts;

    while (*end != NULL)
        end = &(*end)->next;
    *end = list;
    for (struct attempt *a = list; a != NULL; a = a->next) {
        if (a->state != ATTEMPT_CLAIMED)
            continue;
        a->since = clock_ms();
        lane_of(f, a)->claimed++;
        lane_offer(lane_of(f, a), a, f->pool, closing);
    }
}

/* Claims from the cursors on. wanted keeps what each sink did not get. */
static enum status claim_wanted(struct flight *f, int *wanted, struct attempt **list, bool *again)
{
    int64_t began = clock_ms();
    bool asked[CONF_SINKS_MAX] = {false};
    struct db_rows *rows = NULL;
    enum status status;

    for (int i = 0; i < f->conf->sink_count; i++) {
        asked[i] = wanted[i] > 0;
        sink_cursor_begin(&f->cursors[i]);
    }
    status = sink_queue_claim(f->db, f->policy, f->conf, wanted, f->cursors, &rows);
    if (status == ST_OK && db_rows_count(rows) > 0 && db_value(rows, 0, CLAIM_ROW) == NULL)
        *again = true;
    else if (status == ST_OK)
        status =
            read_claim(f, rows, began + f->policy->lease_seconds * INT64_C(1000), wanted, list);
    db_rows_free(rows);
    for (int i = 0; status == ST_OK && i < f->conf->sink_count; i++) {
        if (asked[i])
            sink_cursor_end(&f->cursors[i], began, wanted[i] > 0);
    }
    return status;
}

enum status flight_claim(struct flight *f, int batch, bool *starved, bool *again)
{
    int wanted[CONF_SINKS_MAX] = {0};
    struct attempt *claimed = NULL;
    enum status status;

    if (!count_wanted(f, batch, wanted))
        return ST_OK;
    db_until(f->db, clock_ms() + SINK_QUEUE_MS);
    status = claim_wanted(f, wanted, &claimed, again);
    if (status == ST_OK)
        status = forward_prepare(f->db, claimed);
    admit(f, claimed, status != ST_OK);
    for (int i = 0; status == ST_OK && i < f->conf->sink_count; i++) {
        if (wanted[i] > 0) {
            f->lanes[i].next_claim = clock_ms() + QUEUE_POLL_MS;
            *starved = *starved || f->lanes[i].running == 0;
        }
    }
    return status;
}

void flight_run(struct flight *f, int64_t until, int64_t close_at)
{
    for (;;) {
        struct attempt *a;
        struct lane *lane;

        if (any_in_state(f, ATTEMPT_CLAIMED))
            offer(f, NULL, clock_ms() >= close_at || stop_requested());
        a = attempt_collect(f->pool, clock_left(until));
        if (a == NULL)
            return;
        lane = lane_of(f, a);
        lane_ended(lane, a);
        if (!lane->responsive)
            offer(f, lane, true);
        if (clock_left(until) > lane_linger_ms(lane))
            until = clock_ms() + lane_linger_ms(lane);
    }
}

/* A lease is renewed after a third of its time, which leaves the rest for a database outage. */
static bool renewal_due(const struct flight *f)
{
    int64_t limit = clock_ms() + f->policy->lease_seconds * INT64_C(1000) * 2 / 3;

    for (const struct attempt *a = f->attempts; a != NULL; a = a->next) {
        if (a->state == ATTEMPT_RUNNING && a->record == RECORD_PENDING &&
            a->message.lease_until < limit)
            return true;
    }
    return false;
}

/* Holds each sink for the longest time that one of its results asks for. */
static enum status hold_sinks(struct flight *f)
{
    const struct attempt *longest[CONF_SINKS_MAX] = {0};
    enum status status = ST_OK;

    for (const struct attempt *a = f->attempts; a != NULL; a = a->next) {
        const struct attempt **kept = &longest[a->sink - f->conf->sinks];

        if (*kept == NULL || attempt_hold_seconds(a) > attempt_hold_seconds(*kept))
            *kept = a;
    }
    for (int i = 0; status == ST_OK && i < f->conf->sink_count; i++) {
        if (longest[i] != NULL)
            status = sink_queue_hold(f->db, longest[i]);
    }
    return status;
}

/* Logs and frees the results that are recorded, or whose lease ends before the clock_ms expired. */
static void retire(struct flight *f, int64_t expired)
{
    struct attempt **link = &f->attempts, *a;

    while ((a = *link) != NULL) {
        if (a->state < ATTEMPT_ENDED ||
            (a->record == RECORD_PENDING && a->message.lease_until > expired)) {
            link = &a->next;
            continue;
        }
        if (a->record == RECORD_PENDING && a->result.delivered)
            log_say("a delivery could not be recorded (%s): the message will be sent again",
                    db_error(f->db)[0] != '\0' ? db_error(f->db) : "its row is locked");
        if (a->state != ATTEMPT_RETURNED)
            attempt_log(a, f->policy->max_attempts);
        lane_notify(lane_of(f, a));
        *link = a->next;
        attempt_free(a);
    }
}

static void note_renewals(struct flight *f, int64_t began)
{
    for (struct attempt *a = f->attempts; a != NULL; a = a->next) {
        if (a->state == ATTEMPT_RUNNING && a->record == RECORD_DONE) {
            a->record = RECORD_PENDING;
            a->message.lease_until = began + f->policy->lease_seconds * INT64_C(1000);
            sink_pool_renew(f->pool, a, a->message.lease_until);
        }
    }
}

/* A result outlives its lease while there is no connection: it counts unless another dispatcher has
 * claimed the message by then. */
enum status flight_record(struct flight *f)
{
    int64_t began = clock_ms();
    bool renew = renewal_due(f);
    enum status status;

    if (!renew && !has_results(f))
        return ST_OK;
    db_until(f->db, began + SINK_QUEUE_MS);
    status = db_ready(f->db);
    if (status != ST_OK)
        return status;
    status = hold_sinks(f);
    if (status == ST_OK)
        status = forward_confirm(f->db, f->attempts);
    if (status == ST_OK)
        status = sink_queue_record(f->db, f->policy, f->attempts, renew);
    note_renewals(f, began);
    retire(f, began);
    f->unrecorded = has_results(f);
    return status;
}

void flight_finish(struct flight *f, int64_t until)
{
    int64_t last_ran = clock_ms();

    offer(f, NULL, true);
    while (f->attempts != NULL) {
        if (any_in_state(f, ATTEMPT_RUNNING)) {
            flight_run(f, clock_ms() + QUEUE_POLL_MS, 0);
            last_ran = clock_ms();
        }
        if (flight_record(f) == ST_OK && !has_results(f))
            continue;
        if ((clock_ms() >= until || stop_requested() || db_denied(f->db)) &&
            clock_ms() - last_ran >= f->policy->grace_ms)
            retire(f, INT64_MAX);
        retire(f, clock_ms());
        if (f->attempts != NULL)
            clock_jitter(QUEUE_POLL_MS, 2 * QUEUE_POLL_MS, INT64_MAX);
    }
}
