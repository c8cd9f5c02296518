#include "list.h"

#include "common/clock.h"
#include "duplicates.h"
#include "inbox/pipeline.h"
#include "inbox/receive.h"
#include "plan.h"
#include "receipt_key.h"

#include <stdlib.h>
#include <string.h>

/* The slowest rates at which a list is still stored. A longer list than the provider's timeout
 * allows is committed late, because its retries would be no quicker. */
enum { ELEMENTS_PER_MS = 1, BYTES_PER_MS = 1000, CONTEXT_BYTES_PER_MS = 5000 };

/* The second pass is for events whose older id is another event's. More are needed only if other
 * processes keep writing and deleting the same receipts. */
enum { PASSES = 4 };

/* What is known about an element for the whole delivery. */
struct element {
    char *id;
    bool first;  /* no earlier element has its id */
    bool stored; /* its receipt is committed, or the element is counted as a duplicate */
    enum outcome outcome;
    bool other_body, forwarded;
    bool pending; /* the effect has not been attempted, and this element may apply it */
};

/* An element while it is parsed. Only a few are at a time, to save memory. */
struct parsed {
    struct element *element;
    struct event event;
    struct plan plan;
    struct receive_item item;
};

struct list_job {
    struct db *db;
    struct delivery *delivery;
    struct receipt common;
    int count;
    struct element *elements;
    struct element **sent; /* the elements in the current statement */
    int unidentified;      /* index of the first element without an id or type; -1: none */
    size_t bytes;          /* of all elements */
    bool has_written;      /* a transaction has written something */
    int64_t until;         /* clock_ms at which the time for effects ends */
    struct parsed window[DB_BATCH_MAX];
};

/* event_release must follow. */
static enum status parse_element(const struct list_job *job, int index, struct parsed *p)
{
    const struct delivery *d = job->delivery;
    enum status status = d->elements.get(d->elements.self, index, &p->event);

    if (status != ST_OK)
        return status;
    receipt_key_apply(d, index, &p->event);
    p->element = &job->elements[index];
    p->plan = plan_event(d, &p->event, db_deadline(job->db));
    plan_item(&p->plan, &job->common, &p->item);
    p->item.receipt.event = &p->event;
    return ST_OK;
}

/* Committing the receipts */

static int compare_ids(const void *a, const void *b)
{
    const struct element *x = *(struct element *const *)a, *y = *(struct element *const *)b;
    int order = strcmp(x->id, y->id);

    return order != 0 ? order : (x > y) - (x < y);
}

static int compare_id_with(const void *id, const void *element)
{
    return strcmp(id, (*(struct element *const *)element)->id);
}

/* Sorts the sent elements by id and keeps the first element of each id, as the statement does.
 * Returns how many. */
static size_t index_by_id(struct list_job *job, size_t count)
{
    size_t kept = 0;

    qsort(job->sent, count, sizeof(struct element *), compare_ids);
    for (size_t i = 0; i < count; i++) {
        if (kept == 0 || strcmp(job->sent[i]->id, job->sent[kept - 1]->id) != 0)
            job->sent[kept++] = job->sent[i];
    }
    for (size_t i = 0; i < kept; i++)
        job->sent[i]->first = true;
    return kept;
}

static void read_receipts(struct list_job *job, size_t ids, const struct db_rows *rows)
{
    for (int i = 0; i < db_rows_count(rows); i++) {
        struct receive_row row = receive_row(rows, i);
        struct element **found =
            bsearch(row.event_id, job->sent, ids, sizeof(struct element *), compare_id_with);

        if (found != NULL && row.forward) {
            (*found)->forwarded = true;
        } else if (found != NULL) {
            (*found)->stored = job->has_written = true;
            (*found)->outcome = row.outcome;
            (*found)->pending = row.outcome == OUTCOME_ACCEPTED && !row.paused;
        }
    }
}

/* GCC's analyzer loses track of memory that is stored in an element of an array. */
#pragma GCC diagnostic push
#if __GNUC__ >= 10
#pragma GCC diagnostic ignored "-Wanalyzer-malloc-leak"
#endif
/* The result names an element by its id, when its event has long been released. */
static bool keep_id(struct element *e, const char *id)
{
    if (e->id == NULL)
        e->id = strdup(id);
    return e->id != NULL;
}
#pragma GCC diagnostic pop

/* No handler runs in a list's statement: a slow or failing one must not hold up the others. */
static enum status add_element(struct list_job *job, int index, bool again,
                               struct item_arrays *list)
{
    struct parsed *p = job->window;
    enum status status = parse_element(job, index, p);

    if (status == ST_OK) {
        if (p->item.action == ACTION_APPLY)
            p->item.action = ACTION_QUEUE_IF_HANDLED;
        p->item.delay_us = index + 1;
        p->item.has_no_older_receipt = again;
        status = keep_id(p->element, p->event.id) ? item_prepare(&p->item) : ST_NOMEM;
    }
    if (status == ST_OK) {
        item_arrays_add(list, &p->item);
        job->bytes += again ? 0 : p->event.len;
        if (item_parks(&p->item))
            job->delivery->result.parked = p->item.parked;
        if (job->unidentified < 0 && receipt_key_is_missing(&p->event))
            job->unidentified = index;
    }
    event_release(&p->event);
    return status;
}

static void allow_time_for(struct list_job *job, size_t elements)
{
    size_t contexts = job->common.request == NULL ? 0 : elements * strlen(job->common.request);
    size_t ms =
        elements / ELEMENTS_PER_MS + job->bytes / BYTES_PER_MS + contexts / CONTEXT_BYTES_PER_MS;
    int64_t needed = clock_ms() + (int64_t)ms;

    if (needed > db_deadline(job->db) && !job->delivery->spoolable)
        db_until(job->db, needed);
}

/* Runs the receive statement for the elements that are not stored yet. again: they were left out
 * before, and have no receipt under an older id. */
static enum status receive_elements(struct list_job *job, bool again)
{
    struct item_arrays list = {.is_list = true};
    struct db_rows *rows = NULL;
    enum status status = ST_OK;
    size_t count = 0;

    for (int i = 0; status == ST_OK && i < job->count; i++) {
        if (!job->elements[i].stored) {
            job->sent[count++] = &job->elements[i];
            status = add_element(job, i, again, &list);
        }
    }
    allow_time_for(job, count);
    if (status == ST_OK)
        status = pipeline_commit_list(job->db, &job->common, &list, &rows);
    if (status == ST_OK)
        read_receipts(job, index_by_id(job, count), rows);
    db_rows_free(rows);
    item_arrays_release(&list);
    return status;
}

static void read_redeliveries(struct list_job *job, const struct db_rows *rows)
{
    for (int row = 0; row < db_rows_count(rows); row++) {
        struct element *e = job->sent[db_number(rows, row, REDELIVERY_POSITION) - 1];

        e->stored = true;
        e->outcome = OUTCOME_DUPLICATE;
        e->other_body = db_true(rows, row, REDELIVERY_OTHER_BODY);
        e->pending = e->first && db_true(rows, row, REDELIVERY_WAITS);
    }
}

/* Counts the elements that the receive statement left out because they have a receipt. */
static enum status count_redeliveries(struct list_job *job)
{
    struct parsed *p = job->window;
    struct db_arrays events = {0};
    struct db_rows *rows = NULL;
    enum status status = ST_OK;
    struct buf indexes;
    size_t count = 0;

    buf_init(&indexes, SIZE_MAX - 1);
    for (int i = 0; status == ST_OK && i < job->count; i++) {
        if (job->elements[i].stored)
            continue;
        buf_format(&indexes, "%c%d", count == 0 ? '{' : ',', i);
        job->sent[count++] = &job->elements[i];
        status = parse_element(job, i, p);
        if (status == ST_OK)
            duplicates_add(&events, &p->item.receipt);
        event_release(&p->event);
    }
    buf_text(&indexes, "}");
    allow_time_for(job, count);
    if (status == ST_OK)
        status = buf_status(&indexes, ST_NOMEM);
    if (status == ST_OK)
        status = duplicates_commit(job->db, 0, &job->common, &events, indexes.data,
                                   !job->has_written, &rows);
    if (status == ST_OK)
        read_redeliveries(job, rows);
    db_rows_free(rows);
    db_arrays_release(&events);
    buf_release(&indexes);
    return status;
}

static bool all_stored(const struct list_job *job)
{
    for (int i = 0; i < job->count; i++) {
        if (!job->elements[i].stored)
            return false;
    }
    return true;
}

static void report_unidentified(struct list_job *job)
{
    struct parsed *p = job->window;

    if (parse_element(job, job->unidentified, p) == ST_OK)
        receipt_key_report_missing(job->db, &p->item.receipt);
    event_release(&p->event);
}

/* Takes the same steps as a single event does in receive.c. The first is nearly always enough. */
static enum status commit_receipts(struct list_job *job)
{
    int64_t deadline = db_deadline(job->db);
    enum status status = ST_OK;

    for (int pass = 0; status == ST_OK && !all_stored(job); pass++) {
        status = pass == PASSES ? ST_DB_RETRY : receive_elements(job, pass > 0);
        if (status == ST_OK && !all_stored(job))
            status = count_redeliveries(job);
    }
    if (status == ST_OK && job->unidentified >= 0)
        report_unidentified(job);
    db_until(job->db, deadline);
    return status;
}

/* Applying the events */

static void note_applied(struct list_job *job, struct element *e, const struct receive_result *one)
{
    struct receive_result *whole = &job->delivery->result;

    e->pending = false;
    if (one->outcome != OUTCOME_DUPLICATE) /* else a worker took the receipt first */
        e->outcome = one->outcome;
    if (one->failure[0] != '\0')
        memcpy(whole->failure, one->failure, sizeof(whole->failure));
    if (one->outcome == OUTCOME_PARKED)
        whole->parked = one->parked;
}

/* Applies an element as a single delivery is applied. Returns false if the list must stop. */
static bool apply_alone(struct list_job *job, struct parsed *p)
{
    int limit_ms = clock_left(job->until);
    struct receive_result result;

    if (p->plan.mode != PLAN_AUTO || limit_ms == 0 ||
        receive_auto(job->db, &p->item.receipt, limit_ms, &result) != ST_OK)
        return false;
    note_applied(job, p->element, &result);
    return true;
}

/* Applies elements in one round trip, each with an equal share of the time. Returns how many were
 * committed before the first failure. */
static int apply_pipelined(struct list_job *job, int count)
{
    const struct db_limits limits = {.statement_ms = 1 + clock_left(job->until) / count};
    struct receive_item *items[DB_BATCH_MAX];
    int n = 0, committed = 0;

    for (struct parsed *p = job->window;
         n < count && p->plan.mode == PLAN_AUTO && item_prepare(&p->item) == ST_OK; p++)
        items[n++] = &p->item;
    if (n > 0)
        (void)!pipeline_commit(job->db, &limits, items, n, 0, &committed);
    for (int i = 0; i < committed; i++) {
        struct receive_result result;

        item_result(items[i], &result);
        note_applied(job, job->window[i].element, &result);
    }
    return committed;
}

/* Applies up to size pending elements from the index from on. Returns how many; 0: stop. */
static int apply_window(struct list_job *job, int from, int size)
{
    enum status status = ST_OK;
    int count = 0, done = 0;

    for (int i = from; status == ST_OK && count < size && i < job->count; i++) {
        if (job->elements[i].pending)
            status = parse_element(job, i, &job->window[count++]);
    }
    if (status == ST_OK && count > 1)
        done = apply_pipelined(job, count);
    if (status == ST_OK && done < count)
        done = apply_alone(job, &job->window[done]) ? done + 1 : 0;
    for (int i = 0; i < count; i++)
        event_release(&job->window[i].event);
    return done;
}

/* Each window holds as many elements as would take half of the remaining time, at the pace of the
 * previous window. */
static void apply_elements(struct list_job *job)
{
    int size = 1;

    job->common.row = ROW_UNCLAIMED;
    job->until = clock_ms() + plan_effect_ms(job->delivery, db_deadline(job->db));
    for (int i = 0; i < job->count && clock_left(job->until) > 0; i++) {
        int64_t began = clock_ms(), fit;
        int done;

        if (!job->elements[i].pending)
            continue;
        done = apply_window(job, i, size);
        if (done == 0)
            return;
        fit = (int64_t)clock_left(job->until) * done / (2 * (clock_ms() - began) + 1);
        size = fit < 1 ? 1 : fit > DB_BATCH_MAX ? DB_BATCH_MAX : (int)fit;
    }
}

/* Keeps one outcome for the whole list: accepted weighs most, duplicate least. */
static void count_outcome(struct receive_result *result, const struct element *e)
{
    static const int weight[] = {[OUTCOME_DUPLICATE] = 0,
                                 [OUTCOME_IGNORED] = 1,
                                 [OUTCOME_PROCESSED] = 2,
                                 [OUTCOME_PARKED] = 3,
                                 [OUTCOME_ACCEPTED] = 4};
    enum outcome outcome =
        e->forwarded && e->outcome != OUTCOME_PARKED ? OUTCOME_ACCEPTED : e->outcome;

    if (result->elements++ == 0 || weight[outcome] > weight[result->outcome])
        result->outcome = outcome;
    result->duplicates += e->outcome == OUTCOME_DUPLICATE;
    result->other_body |= e->other_body;
}

static void job_free(struct list_job *job)
{
    for (int i = 0; job->elements != NULL && i < job->count; i++)
        free(job->elements[i].id);
    free(job->elements);
    free(job->sent);
    free(job);
}

enum status list_store(struct db *db, struct delivery *d, const struct receipt *common)
{
    struct list_job *job;
    enum status status = ST_NOMEM;

    d->result = (struct receive_result){.outcome = OUTCOME_IGNORED};
    if (d->elements.count == 0)
        return ST_OK; /* some providers test the URL with an empty list */
    job = calloc(1, sizeof(*job));
    if (job == NULL)
        return ST_NOMEM;
    job->db = db;
    job->delivery = d;
    job->common = *common;
    job->count = d->elements.count;
    job->unidentified = -1;
    job->elements = calloc((size_t)job->count, sizeof(struct element));
    job->sent = calloc((size_t)job->count, sizeof(struct element *));
    if (job->elements != NULL && job->sent != NULL)
        status = commit_receipts(job);
    if (status == ST_OK)
        apply_elements(job);
    for (int i = 0; status == ST_OK && i < job->count; i++)
        count_outcome(&d->result, &job->elements[i]);
    job_free(job);
    return status;
}
