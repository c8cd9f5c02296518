#include "active_attempts.h"

#include "common/clock.h"
#include "common/log.h"
#include "common/stop.h"
#include "forward.h"

#include <string.h>

static struct sink_scheduler *scheduler_of(struct active_attempts *active, const struct attempt *a)
{
    return &active->schedulers[a->sink - active->conf->sinks];
}

/* Lets one scheduler, or with NULL each, start or return its claimed attempts. */
static void offer(struct active_attempts *active, const struct sink_scheduler *only, bool closing)
{
    for (struct attempt *a = active->list; a != NULL; a = a->next) {
        if (a->state == ATTEMPT_CLAIMED && (only == NULL || only == scheduler_of(active, a)))
            sink_scheduler_offer(scheduler_of(active, a), a, active->pool, closing);
    }
}

static bool any_in_state(const struct active_attempts *active, enum attempt_state state)
{
    for (const struct attempt *a = active->list; a != NULL; a = a->next) {
        if (a->state == state)
            return true;
    }
    return false;
}

static bool has_results(const struct active_attempts *active)
{
    return any_in_state(active, ATTEMPT_ENDED) || any_in_state(active, ATTEMPT_SKIPPED) ||
           any_in_state(active, ATTEMPT_RETURNED);
}

bool active_attempts_are_stalled(const struct active_attempts *active)
{
    return active->unrecorded && !any_in_state(active, ATTEMPT_RUNNING) &&
           !any_in_state(active, ATTEMPT_CLAIMED);
}

/* Returns whether the policy allows sending to the sink. */
static bool serves(const struct active_attempts *active, const struct conf_sink *sink)
{
    return active->policy->timeout_max_ms == 0 ||
           sink->timeout_ms <= active->policy->timeout_max_ms;
}

/* Fills in how many messages each sink wants; returns whether any does. */
static bool count_wanted(const struct active_attempts *active, int batch, int *wanted)
{
    bool any = false;

    for (int i = 0; i < active->conf->sink_count; i++) {
        wanted[i] = serves(active, &active->conf->sinks[i])
                        ? sink_scheduler_wants(&active->schedulers[i], batch)
                        : 0;
        any = any || wanted[i] > 0;
    }
    return any;
}

bool active_attempts_have_room(const struct active_attempts *active)
{
    int wanted[CONF_SINKS_MAX];

    return count_wanted(active, 1, wanted);
}

/* Makes an attempt for each row of a claim, and subtracts it from its sink's entry in wanted. */
static enum status read_claim(struct active_attempts *active, const struct db_rows *rows,
                              int64_t lease_until, int *wanted, struct attempt **list)
{
    for (int row = 0; row < db_rows_count(rows); row++) {
        int i = 0;

        while (strcmp(active->conf->sinks[i].name, db_value(rows, row, CLAIM_SINK)) != 0)
            i++;
        *list = attempt_new(rows, row, &active->conf->sinks[i], lease_until);
        if (*list == NULL)
            return ST_NOMEM; /* the other rows are due again when their leases end */
        sink_cursor_pass(&active->cursors[i], db_number(rows, row, CLAIM_DUE_US), (*list)->row);
        list = &(*list)->next;
        wanted[i]--;
    }
    return ST_OK;
}

/* Takes over a list of new attempts. Those that are still ATTEMPT_CLAIMED are started or, with
 * closing, returned; the others are only recorded. */
static void admit(struct active_attempts *active, struct attempt *list, bool closing)
{
    struct attempt **end = &active->list;

    while (*end != NULL)
        end = &(*end)->next;
    *end = list;
    for (struct attempt *a = list; a != NULL; a = a->next) {
        if (a->state != ATTEMPT_CLAIMED)
            continue;
        a->since = clock_ms();
        scheduler_of(active, a)->claimed++;
        sink_scheduler_offer(scheduler_of(active, a), a, active->pool, closing);
    }
}

/* Claims wanted[i] deliveries for each sink, starting at its cursor. On return wanted[i] is the
 * number that the sink did not get. */
static enum status claim_wanted(struct active_attempts *active, int *wanted, struct attempt **list,
                                bool *again)
{
    int64_t began = clock_ms();
    bool requested[CONF_SINKS_MAX] = {false};
    struct db_rows *rows = NULL;
    enum status status;

    for (int i = 0; i < active->conf->sink_count; i++) {
        requested[i] = wanted[i] > 0;
        sink_cursor_begin(&active->cursors[i]);
    }
    status =
        sink_queue_claim(active->db, active->policy, active->conf, wanted, active->cursors, &rows);
    if (status == ST_OK && db_rows_count(rows) > 0 && db_value(rows, 0, CLAIM_ROW) == NULL)
        *again = true;
    else if (status == ST_OK)
        status = read_claim(active, rows, began + active->policy->lease_seconds * INT64_C(1000),
                            wanted, list);
    db_rows_free(rows);
    for (int i = 0; status == ST_OK && i < active->conf->sink_count; i++) {
        if (requested[i])
            sink_cursor_end(&active->cursors[i], began, wanted[i] > 0);
    }
    return status;
}

enum status active_attempts_claim(struct active_attempts *active, int batch, bool *starved,
                                  bool *again)
{
    int wanted[CONF_SINKS_MAX] = {0};
    struct attempt *claimed = NULL;
    enum status status;

    if (!count_wanted(active, batch, wanted))
        return ST_OK;
    db_until(active->db, clock_ms() + SINK_QUEUE_MS);
    status = claim_wanted(active, wanted, &claimed, again);
    if (status == ST_OK)
        status = forward_prepare(active->db, claimed);
    admit(active, claimed, status != ST_OK);
    for (int i = 0; status == ST_OK && i < active->conf->sink_count; i++) {
        if (wanted[i] > 0) {
            active->schedulers[i].next_claim = clock_ms() + QUEUE_POLL_MS;
            *starved = *starved || active->schedulers[i].running == 0;
        }
    }
    return status;
}

void active_attempts_run(struct active_attempts *active, int64_t until, int64_t close_at)
{
    for (;;) {
        struct attempt *a;
        struct sink_scheduler *scheduler;

        if (any_in_state(active, ATTEMPT_CLAIMED))
            offer(active, NULL, clock_ms() >= close_at || stop_requested());
        a = attempt_collect(active->pool, clock_left(until));
        if (a == NULL)
            return;
        scheduler = scheduler_of(active, a);
        sink_scheduler_ended(scheduler, a);
        if (!scheduler->responsive)
            offer(active, scheduler, true);
        if (clock_left(until) > sink_scheduler_linger_ms(scheduler))
            until = clock_ms() + sink_scheduler_linger_ms(scheduler);
    }
}

/* A lease is renewed after a third of its time, which leaves the rest for a database outage. */
static bool renewal_due(const struct active_attempts *active)
{
    int64_t limit = clock_ms() + active->policy->lease_seconds * INT64_C(1000) * 2 / 3;

    for (const struct attempt *a = active->list; a != NULL; a = a->next) {
        if (a->state == ATTEMPT_RUNNING && a->record == RECORD_PENDING &&
            a->message.lease_until < limit)
            return true;
    }
    return false;
}

/* Throttles or stops each sink whose results call for it. The longest hold wins. */
static enum status hold_sinks(struct active_attempts *active)
{
    const struct attempt *longest[CONF_SINKS_MAX] = {0};
    enum status status = ST_OK;

    for (const struct attempt *a = active->list; a != NULL; a = a->next) {
        const struct attempt **kept = &longest[a->sink - active->conf->sinks];

        if (*kept == NULL || attempt_hold_seconds(a) > attempt_hold_seconds(*kept))
            *kept = a;
    }
    for (int i = 0; status == ST_OK && i < active->conf->sink_count; i++) {
        if (longest[i] != NULL)
            status = sink_queue_hold(active->db, longest[i]);
    }
    return status;
}

/* Logs and frees the finished attempts whose result is recorded. Also discards unrecorded results
 * whose lease ends by expired, a clock_ms. */
static void retire(struct active_attempts *active, int64_t expired)
{
    struct attempt **link = &active->list, *a;

    while ((a = *link) != NULL) {
        if (a->state < ATTEMPT_ENDED ||
            (a->record == RECORD_PENDING && a->message.lease_until > expired)) {
            link = &a->next;
            continue;
        }
        if (a->record == RECORD_PENDING && a->result.delivered)
            log_say("a delivery could not be recorded (%s): the message will be sent again",
                    db_error(active->db)[0] != '\0' ? db_error(active->db) : "its row is locked");
        if (a->state != ATTEMPT_RETURNED)
            attempt_log(a, active->policy->max_attempts);
        sink_scheduler_notify(scheduler_of(active, a));
        *link = a->next;
        attempt_free(a);
    }
}

static void note_renewals(struct active_attempts *active, int64_t began)
{
    for (struct attempt *a = active->list; a != NULL; a = a->next) {
        if (a->state == ATTEMPT_RUNNING && a->record == RECORD_DONE) {
            a->record = RECORD_PENDING;
            a->message.lease_until = began + active->policy->lease_seconds * INT64_C(1000);
            sink_pool_renew(active->pool, a, a->message.lease_until);
        }
    }
}

/* Without a connection, a result is kept even after its lease has ended. It can still be recorded
 * later, unless another dispatcher has claimed the message by then. */
enum status active_attempts_record(struct active_attempts *active)
{
    int64_t began = clock_ms();
    bool renew = renewal_due(active);
    enum status status;

    if (!renew && !has_results(active))
        return ST_OK;
    db_until(active->db, began + SINK_QUEUE_MS);
    status = db_ready(active->db);
    if (status != ST_OK)
        return status;
    status = hold_sinks(active);
    if (status == ST_OK)
        status = forward_confirm(active->db, active->list);
    if (status == ST_OK)
        status = sink_queue_record(active->db, active->policy, active->list, renew);
    note_renewals(active, began);
    retire(active, began);
    active->unrecorded = has_results(active);
    return status;
}

void active_attempts_finish(struct active_attempts *active, int64_t until)
{
    int64_t last_ran = clock_ms();

    offer(active, NULL, true);
    while (active->list != NULL) {
        if (any_in_state(active, ATTEMPT_RUNNING)) {
            active_attempts_run(active, clock_ms() + QUEUE_POLL_MS, 0);
            last_ran = clock_ms();
        }
        if (active_attempts_record(active) == ST_OK && !has_results(active))
            continue;
        if ((clock_ms() >= until || stop_requested() || db_denied(active->db)) &&
            clock_ms() - last_ran >= active->policy->grace_ms)
            retire(active, INT64_MAX);
        retire(active, clock_ms());
        if (active->list != NULL)
            clock_jitter(QUEUE_POLL_MS, 2 * QUEUE_POLL_MS, INT64_MAX);
    }
}
