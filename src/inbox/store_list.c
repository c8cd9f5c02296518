#include "store_list.h"

#include "common/clock.h"
#include "receipt_key.h"
#include "receipt_list.h"
#include "unidentified.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* The slowest rates at which a list is still stored. A longer list than the provider's timeout
 * allows is committed late: its retries would be no quicker. */
enum { ELEMENTS_PER_MS = 1, BYTES_PER_MS = 1000 };

/* An element on the way to its handler. */
struct element {
    int index;
    struct event event;
    struct receipt receipt;
    struct plan plan;
    struct db_params params;
};

struct list_job {
    struct db *db;
    struct delivery *delivery;
    const struct receipt *common;
    int unidentified; /* index of the first element without an id or type; -1: none */
    bool committed;   /* the receipts */
    int64_t until;    /* clock_ms at which the time for effects ends */
    struct element window[DB_BATCH_MAX];
    struct receipt_stored stored[];
};

/* event_release must follow. */
static enum status read_element(const struct list_job *job, int index, struct element *e)
{
    const struct delivery *d = job->delivery;
    enum status status = d->elements.get(d->elements.self, index, &e->event);

    receipt_key_apply(d, index, &e->event);
    e->index = index;
    e->receipt = *job->common;
    e->receipt.event = &e->event;
    e->receipt.committed = job->committed;
    if (status == ST_OK)
        e->plan = plan_event(d, &e->event, db_deadline(job->db));
    return status;
}

static enum status commit_receipts(struct list_job *job)
{
    int64_t deadline = db_deadline(job->db), needed;
    struct element *e = job->window;
    struct db_arrays list = {0};
    size_t bytes = 0;
    enum status status = ST_OK;

    for (int i = 0; status == ST_OK && i < job->delivery->elements.count; i++) {
        status = read_element(job, i, e);
        if (status == ST_OK)
            receipt_list_add(&list, &e->receipt, &e->plan);
        bytes += e->event.len;
        if (e->event.unreadable != NULL)
            snprintf(job->delivery->result.parked.why, DB_ERROR_MAX, "%s", e->event.unreadable);
        if (job->unidentified < 0 && unidentified(&e->event))
            job->unidentified = i;
        event_release(&e->event);
    }
    needed = clock_ms() + list.rows / ELEMENTS_PER_MS + (int64_t)(bytes / BYTES_PER_MS);
    if (needed > deadline && !job->delivery->spoolable)
        db_until(job->db, needed);
    if (status == ST_OK)
        status = receipt_list_commit(job->db, &list, job->common, job->stored);
    if (status == ST_OK && job->unidentified >= 0) {
        if (read_element(job, job->unidentified, e) == ST_OK)
            unidentified_report(job->db, &e->receipt);
        event_release(&e->event);
    }
    db_until(job->db, deadline);
    db_arrays_release(&list);
    return status;
}

/* OUTCOME_DUPLICATE means here that a worker took the receipt first. */
static void note_applied(struct list_job *job, const struct element *e, enum outcome outcome)
{
    job->stored[e->index].pending = false;
    if (outcome != OUTCOME_DUPLICATE)
        job->stored[e->index].outcome = outcome;
}

/* Applies an element as a single delivery is applied. Returns false if the list must stop. */
static bool apply_alone(struct list_job *job, struct element *e)
{
    struct receive_result result, *whole = &job->delivery->result;

    e->plan.limit_ms = clock_left(job->until);
    if (e->plan.action != PLAN_AUTO || e->plan.limit_ms == 0 ||
        plan_run(job->db, &e->plan, &e->receipt, &result) != ST_OK)
        return false;
    note_applied(job, e, result.outcome);
    if (result.failure[0] != '\0')
        memcpy(whole->failure, result.failure, sizeof(whole->failure));
    if (result.outcome == OUTCOME_PARKED)
        whole->parked = result.parked;
    return true;
}

/* Applies elements in one round trip, each with an equal share of the time. Returns how many were
 * committed before the first failure. */
static int apply_pipelined(struct list_job *job, int count)
{
    const struct db_limits limits = {.statement_ms = 1 + clock_left(job->until) / count};
    struct db_statement statements[DB_BATCH_MAX];
    struct db_rows *rows[DB_BATCH_MAX];
    int n = 0, committed = 0;

    for (struct element *e = job->window; n < count && e->plan.action == PLAN_AUTO; e++, n++) {
        statements[n].params = &e->params;
        if (receive_statement(&e->receipt, e->plan.handler, RECEIVE_ALL, &e->params,
                              &statements[n].sql) != ST_OK)
            break;
    }
    if (n > 0)
        (void)!db_separately(job->db, &limits, statements, n, rows, &committed);
    for (int i = 0; i < committed; i++) {
        note_applied(job, &job->window[i], apply_outcome(rows[i]));
        db_rows_free(rows[i]);
    }
    return committed;
}

/* Applies up to size pending elements from the index from on. Returns how many; 0: stop. */
static int apply_window(struct list_job *job, int from, int size)
{
    enum status status = ST_OK;
    int count = 0, done = 0;

    for (int i = from; status == ST_OK && count < size && i < job->delivery->elements.count; i++) {
        if (job->stored[i].pending)
            status = read_element(job, i, &job->window[count++]);
    }
    if (status == ST_OK && count > 1)
        done = apply_pipelined(job, count);
    if (status == ST_OK && done < count)
        done = apply_alone(job, &job->window[done]) ? done + 1 : 0;
    for (int i = 0; i < count; i++)
        event_release(&job->window[i].event);
    return done;
}

/* The window holds as many elements as take half of the remaining time, at the last window's pace.
 */
static void apply_elements(struct list_job *job)
{
    int size = 1;

    job->until = clock_ms() + plan_effect_ms(job->delivery, db_deadline(job->db));
    for (int i = 0; i < job->delivery->elements.count && clock_left(job->until) > 0; i++) {
        int64_t began = clock_ms(), fit;
        int done;

        if (!job->stored[i].pending)
            continue;
        done = apply_window(job, i, size);
        if (done == 0)
            return;
        fit = (int64_t)clock_left(job->until) * done / (2 * (clock_ms() - began) + 1);
        size = fit < 1 ? 1 : fit > DB_BATCH_MAX ? DB_BATCH_MAX : (int)fit;
    }
}

/* Keeps one outcome for the whole list: accepted weighs most, duplicate least. */
static void count_outcome(struct receive_result *result, const struct receipt_stored *one)
{
    static const int weight[] = {[OUTCOME_DUPLICATE] = 0,
                                 [OUTCOME_IGNORED] = 1,
                                 [OUTCOME_PROCESSED] = 2,
                                 [OUTCOME_PARKED] = 3,
                                 [OUTCOME_ACCEPTED] = 4};
    enum outcome outcome =
        one->forwarded && one->outcome != OUTCOME_PARKED ? OUTCOME_ACCEPTED : one->outcome;

    if (result->elements++ == 0 || weight[outcome] > weight[result->outcome])
        result->outcome = outcome;
    result->duplicates += one->outcome == OUTCOME_DUPLICATE;
    result->other_body |= one->other_body;
}

enum status store_list(struct db *db, struct delivery *d, const struct receipt *common)
{
    struct list_job *job;
    enum status status;

    d->result = (struct receive_result){.outcome = OUTCOME_IGNORED};
    if (d->elements.count == 0)
        return ST_OK; /* some providers test the URL with an empty list */
    job = calloc(1, sizeof(*job) + (size_t)d->elements.count * sizeof(job->stored[0]));
    if (job == NULL)
        return ST_NOMEM;
    job->db = db;
    job->delivery = d;
    job->common = common;
    job->unidentified = -1;
    status = commit_receipts(job);
    job->committed = true;
    if (status == ST_OK)
        apply_elements(job);
    for (int i = 0; status == ST_OK && i < d->elements.count; i++)
        count_outcome(&d->result, &job->stored[i]);
    free(job);
    return status;
}
