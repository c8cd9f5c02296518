/* Guarantee 11: a route that shares turns gets only as many events at once as it has shown it
 * takes. */
#include "outbox/sink/scheduler.h"

#include <criterion/criterion.h>

static const struct outbox_policy policy = {.batch = 64};
static const struct conf_sink sink = {.type = SINK_HTTP,
                                      .concurrency = 16,
                                      .takes_turns = true,
                                      .shares_turns = true,
                                      .timeout_ms = 60000};

/* Ends an attempt that ran among so many, and returns the limit that the next claim gets. */
static int limit_after(struct sink_scheduler *scheduler, int among, bool delivered, int ms)
{
    struct attempt a = {.sink = &sink, .number = 1, .ms = ms, .result.delivered = delivered};

    scheduler->slots[0] = &a;
    scheduler->slots_used = 1;
    scheduler->peak = among;
    sink_scheduler_ended(scheduler, &a);
    return sink_scheduler_wants(scheduler, 64).limit;
}

Test(scheduler, limit_grows_only_while_it_is_in_use)
{
    struct sink_scheduler scheduler;

    sink_scheduler_init(&scheduler, &sink, &policy, 1);
    cr_assert_eq(sink_scheduler_wants(&scheduler, 64).limit, 2);
    for (int i = 0; i < 20; i++)
        cr_assert_eq(limit_after(&scheduler, 1, true, 100), 3);
    for (int limit = 4; limit < 30; limit++)
        cr_assert_eq(limit_after(&scheduler, scheduler.limit, true, 100), limit < 16 ? limit : 16);
}

Test(scheduler, failure_or_slow_response_halves_the_limit)
{
    struct sink_scheduler scheduler;

    sink_scheduler_init(&scheduler, &sink, &policy, 1);
    scheduler.limit = 16;
    cr_assert_eq(limit_after(&scheduler, 16, true, 15000), 16);
    cr_assert_eq(limit_after(&scheduler, 16, true, 15001), 8);
    cr_assert_eq(limit_after(&scheduler, 8, false, 100), 4);
    cr_assert_eq(limit_after(&scheduler, 4, false, 100), 2);
    cr_assert_eq(limit_after(&scheduler, 2, false, 100), 2);
}
