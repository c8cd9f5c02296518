#include "sink_scheduler.h"

#include "common/clock.h"

enum {
    /* The first response may be 410 or 429, so further requests wait this long for it. */
    PROBE_MS = 500,
    /* Messages are claimed in advance only for a sink that responds within FAST_MS. They are
     * returned after AHEAD_MS, because an operator may have skipped them or paused the sink. */
    FAST_MS = 50,
    AHEAD_MS = 1000,
    /* A failing sink must not take the dispatcher's time from the others. After FAILURES_DOWN
     * consecutive failures, it waits DOWN_MS between claims while other sinks have work. */
    FAILURES_DOWN = 8,
    DOWN_MS = 500,
    /* How long a result waits for those of running attempts, to be recorded in one batch. */
    LINGER_MS = 5,
};

/* Returns how many more attempts may start now. */
static int room(const struct sink_scheduler *scheduler)
{
    bool open = scheduler->responsive ||
                (scheduler->running > 0 && clock_ms() - scheduler->busy_since >= PROBE_MS);
    int window = open ? scheduler->sink->concurrency : 1;

    return window > scheduler->running ? window - scheduler->running : 0;
}

int sink_scheduler_wants(const struct sink_scheduler *scheduler, int batch)
{
    int wanted = scheduler->fast ? batch : room(scheduler);

    if (scheduler->claimed > 0 || clock_ms() < scheduler->next_claim)
        return 0;
    return wanted < batch ? wanted : batch;
}

void sink_scheduler_offer(struct sink_scheduler *scheduler, struct attempt *a,
                          struct sink_pool *pool, bool closing)
{
    int64_t now = clock_ms();

    if (closing || now - a->since > AHEAD_MS || now >= a->message.lease_until)
        a->state = ATTEMPT_RETURNED;
    else if (room(scheduler) > 0)
        attempt_start(a, pool);
    else
        return;
    scheduler->claimed--;
    if (a->state == ATTEMPT_RUNNING && scheduler->running++ == 0)
        scheduler->busy_since = now;
}

/* An exec sink never counts as fast. Few commands are idempotent, so each result is recorded before
 * the next command starts. */
void sink_scheduler_ended(struct sink_scheduler *scheduler, const struct attempt *a)
{
    scheduler->running--;
    scheduler->fast = a->result.delivered && a->ms <= FAST_MS && scheduler->sink->type != SINK_EXEC;
    scheduler->responsive = attempt_hold_seconds(a) == 0;
    if (a->result.delivered)
        scheduler->failures = 0;
    else if (scheduler->failures < FAILURES_DOWN)
        scheduler->failures++;
    if (scheduler->failures == FAILURES_DOWN)
        scheduler->next_claim = clock_ms() + DOWN_MS;
}

int sink_scheduler_linger_ms(const struct sink_scheduler *scheduler)
{
    if (scheduler->claimed > 0)
        return FAST_MS;
    return scheduler->running > 0 ? LINGER_MS : 0;
}

void sink_scheduler_notify(struct sink_scheduler *scheduler)
{
    if (scheduler->failures < FAILURES_DOWN)
        scheduler->next_claim = 0;
}
