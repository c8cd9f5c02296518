#include "inbox/plan.h"

#include "common/clock.h"
#include "inbox/event_filter.h"

enum {
    RECORD_MS = 1000, /* reserved to store the receipt alone when the effect fails */
    EFFECT_MS = 100,  /* with less time, the effect is left to a worker */
};

/* After two lost sessions the effect is left to a worker: it may be what crashes the server. */
int plan_effect_ms(const struct delivery *d, int64_t deadline)
{
    int limit = clock_left(deadline) - RECORD_MS;

    if (limit > d->endpoint->deadline_ms)
        limit = d->endpoint->deadline_ms;
    if ((d->limits != NULL && d->limits->defers) || d->losses > 1 ||
        d->endpoint->mode == MODE_ASYNC)
        return 0;
    return limit < EFFECT_MS ? 0 : limit;
}

struct plan plan_event(const struct delivery *d, const struct event *event, int64_t deadline)
{
    const struct handler *handler = event_handler(d->endpoint, event);
    const char *unwanted = event_filter(d->endpoint, event);
    int limit_ms = plan_effect_ms(d, deadline);

    if (event->unreadable != NULL)
        return (struct plan){.action = PLAN_PARK, .why = event->unreadable};
    if (unwanted != NULL)
        return (struct plan){.action = PLAN_IGNORE, .why = unwanted};
    if (d->endpoint->mode == MODE_SYNC && !d->replayed)
        return (struct plan){.action = PLAN_SYNC, .handler = handler};
    return (struct plan){limit_ms > 0 ? PLAN_AUTO : PLAN_ASYNC, handler, NULL, limit_ms};
}

enum status plan_run(struct db *db, const struct plan *plan, const struct receipt *receipt,
                     struct receive_result *result)
{
    switch (plan->action) {
    case PLAN_AUTO:
        return receive_auto(db, receipt, plan->handler, plan->limit_ms, result);
    case PLAN_ASYNC:
        return receive_async(db, receipt, plan->handler, result);
    case PLAN_IGNORE:
        return receive_unwanted(db, receipt, plan->why, result);
    default:
        return receive_sync(db, receipt, plan->handler, result);
    }
}
