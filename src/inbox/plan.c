#include "plan.h"

#include "common/clock.h"
#include "common/jsonobject.h"
#include "inbox/event_filter.h"
#include "inbox/receipt_codes.h"

enum { EFFECT_MS = 100 }; /* with less time, the effect is left to a worker */

/* Returns the time that must remain to store the receipt if the effect fails. A spool shortens the
 * time for the database, and the effect must still get its share. */
static int record_ms(const struct request *r, int64_t deadline)
{
    const int64_t half = (deadline - r->began) / 2;

    return half < conf_record_ms(r->endpoint) ? (int)half : conf_record_ms(r->endpoint);
}

/* After two lost sessions the effect is left to a worker: it may be what crashes the server. */
int plan_effect_ms(const struct request *r, int64_t deadline)
{
    int limit = clock_left(deadline) - record_ms(r, deadline);

    if (limit > r->endpoint->deadline_ms)
        limit = r->endpoint->deadline_ms;
    if ((r->limits != NULL && r->limits->defers) || r->losses > 1 ||
        r->endpoint->mode == MODE_ASYNC)
        return 0;
    return limit < EFFECT_MS ? 0 : limit;
}

struct plan plan_event(const struct request *r, const struct event *event, int64_t deadline)
{
    const struct handler *handler = event_handler(r->endpoint, event);
    const char *filtered = event_filter(r->endpoint, event);
    int limit_ms = plan_effect_ms(r, deadline);

    if (r->skipped != NULL && json_object_object_get_ex(r->skipped, event->id, NULL))
        return (struct plan){.mode = PLAN_FILTERED,
                             .why = filtered != NULL ? filtered : CODE_SKIPPED};
    if (event->unreadable != NULL) /* no handler may see it; item_prepare parks it */
        return (struct plan){.mode = PLAN_ASYNC};
    if (filtered != NULL)
        return (struct plan){.mode = PLAN_FILTERED, .why = filtered};
    if (r->handler_error[0] != '\0')
        return (struct plan){PLAN_FAILED, handler, .why = r->handler_error};
    if (conf_reports_failure(r->endpoint) && !r->replayed)
        return (struct plan){.mode = PLAN_SYNC, .handler = handler};
    return (struct plan){limit_ms > 0 ? PLAN_AUTO : PLAN_ASYNC, handler, NULL, limit_ms};
}

struct type_record *plan_history(const struct plan *plan, struct store_state *state,
                                 const struct request *r, const struct event *event)
{
    if (plan->mode != PLAN_SYNC && plan->mode != PLAN_AUTO)
        return NULL;
    return type_history_find(&state->types, r->endpoint->section, event->type);
}

void plan_item(const struct plan *plan, const struct receipt *receipt, struct receive_item *item)
{
    static const enum action actions[] = {[PLAN_SYNC] = ACTION_APPLY,
                                          [PLAN_FAILED] = ACTION_REQUEST_RETRY,
                                          [PLAN_AUTO] = ACTION_APPLY,
                                          [PLAN_ASYNC] = ACTION_QUEUE,
                                          [PLAN_FILTERED] = ACTION_IGNORE};

    *item = (struct receive_item){
        .receipt = *receipt, .action = actions[plan->mode], .reason = plan->why};
    item->receipt.handler = plan->handler;
}
