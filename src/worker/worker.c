#include "worker/worker.h"

#include "common/clock.h"
#include "common/digest.h"
#include "common/log.h"

#include <inttypes.h>

static enum status worker_claim(const struct queue *q, int most, int *count)
{
    struct worker *worker = q->self;
    struct claim_policy policy = *worker->policy;
    int64_t began = clock_ms();
    enum status status;

    worker->due.polling = !q->drain;
    policy.batch = most;
    status = claim_next(q->db, &policy, &worker->due, &worker->claims);
    worker->claim_ms = clock_ms() - began;
    *count = worker->claims.count;
    worker->tried = 0;
    return status;
}

static void log_worked(const struct claims *claims, int i, const struct work_result *result,
                       enum status status, int64_t began)
{
    struct log_line line;

    log_begin(&line);
    if (status != ST_OK || result->dead_lettered)
        line.level = LOG_ERR;
    else if (result->outcome == OUTCOME_PARKED || result->error[0] != '\0')
        line.level = LOG_WARNING;
    log_add(&line, "endpoint", "%s", claim_endpoint(claims, i));
    if (status == ST_OK)
        log_add(&line, "outcome", "%s", outcome_word(result->outcome));
    else
        log_add(&line, "failed", "%s", status_word(status));
    log_text(&line, "event", claim_event_id(claims, i));
    log_text(&line, "type", claim_event_type(claims, i));
    log_add(&line, "attempt", "%d", claim_attempts(claims, i));
    if (result->outcome == OUTCOME_PARKED)
        log_text(&line, "parked", result->parked.why);
    if (result->error[0] != '\0')
        log_text(&line, "database", result->error);
    if (result->dead_lettered)
        log_add(&line, "rests", "yes");
    log_add(&line, "ms", "%" PRId64, clock_ms() - began);
    log_end(&line);
}

static size_t type_slot(const struct claims *claims, int i)
{
    return digest_quick(claim_event_type(claims, i)) % WORKER_TYPE_SLOTS;
}

/* Returns the first claim from the i-th on whose function would time out among others. */
static int next_slow(const struct worker *worker, int i)
{
    const struct claims *claims = &worker->claims;

    while (i < claims->count && !(claim_is_bound(claims, i) && worker->slow[type_slot(claims, i)]))
        i++;
    return i;
}

static void work_alone(const struct queue *q, int i)
{
    struct worker *worker = q->self;
    int64_t began = clock_ms();
    struct work_result result;
    enum status status = process_claimed(q->db, worker->policy, &worker->claims, i, &result);

    if (claim_is_bound(&worker->claims, i))
        worker->slow[type_slot(&worker->claims, i)] =
            clock_ms() - began > CLAIM_SHORT_MS + worker->claim_ms;
    log_worked(&worker->claims, i, &result, status, began);
    worker->done[i] = true;
}

static void work_together(const struct queue *q, int i)
{
    struct worker *worker = q->self;
    enum outcome outcome[DB_BATCH_MAX];
    int64_t began = clock_ms();

    worker->tried = i + process_together(q->db, &worker->claims, i, next_slow(worker, i),
                                         &worker->done[i], outcome);
    for (int n = i; n < worker->tried; n++) {
        if (worker->done[n])
            log_worked(&worker->claims, n, &(struct work_result){.outcome = outcome[n - i]}, ST_OK,
                       began);
    }
}

/* Works several claims together, or one alone. Either may take long or lose the session, so the
 * caller checks both after each. */
static int worker_work(const struct queue *q, int i)
{
    const struct worker *worker = q->self;
    int next = i;

    if (i < worker->tried)
        work_alone(q, i);
    else
        work_together(q, i);
    while (next < worker->tried && worker->done[next])
        next++;
    return next - i;
}

static void worker_release(const struct queue *q, int i)
{
    struct worker *worker = q->self;

    if (i < worker->claims.count) /* they keep their place, which the list has passed */
        due_list_release(&worker->due);
    claim_release(q->db, worker->policy, &worker->claims, i);
    claims_release(&worker->claims);
}

static enum status worker_sweep(const struct queue *q, int *dead_lettered)
{
    const struct worker *worker = q->self;

    return claim_sweep(q->db, worker->policy, dead_lettered);
}

static void worker_finish(const struct queue *q)
{
    due_list_release(&((struct worker *)q->self)->due);
}

static const char *worker_next_due(const struct queue *q UNUSED)
{
    return QUEUE_NEXT_DUE("webhook_inbox", "processed_at IS NULL");
}

static const struct queue_kind receipts = {
    .name = "receipts",
    .claim = worker_claim,
    .work = worker_work,
    .release = worker_release,
    .sweep = worker_sweep,
    .probe_sql = QUEUE_PROBE("webhook_inbox", "processed_at IS NULL"),
    .next_due_sql = worker_next_due,
    .finish = worker_finish,
};

struct queue worker_queue(struct worker *worker, const struct claim_policy *policy, struct db *db)
{
    *worker = (struct worker){.policy = policy};
    return (struct queue){.kind = &receipts,
                          .self = worker,
                          .db = db,
                          .batch = policy->batch,
                          .lease_ms = policy->lease_seconds * 1000,
                          .work_ms = policy->limits.statement_ms,
                          .turn_fd = -1,
                          .drain = true,
                          .until_ms = INT64_MAX};
}
