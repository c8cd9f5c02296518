/* plan.h: decides what is committed for an event before the response. Single deliveries, batches,
 * lists and spool replays all ask here; no other code interprets the endpoint's mode. */
#ifndef HOOKONCE_PLAN_H
#define HOOKONCE_PLAN_H

#include "inbox/delivery.h"

enum plan_action {
    PLAN_SYNC,   /* the receipt with its effect, or nothing */
    PLAN_AUTO,   /* the receipt with its effect, or else the receipt alone */
    PLAN_ASYNC,  /* the receipt alone, for a worker */
    PLAN_IGNORE, /* the receipt as ignored: the event is not for this endpoint */
    PLAN_PARK,   /* the receipt with a review: no handler may see the event */
};

struct plan {
    enum plan_action action;
    const struct handler *handler; /* the handler in C; NULL: none */
    const char *why;               /* for PLAN_IGNORE and PLAN_PARK */
    int limit_ms;                  /* for the effect with PLAN_AUTO */
};

/* deadline: clock_ms by which the database work must end. */
struct plan plan_event(const struct delivery *d, const struct event *event, int64_t deadline);

/* Returns whether the plan runs a handler, if there is one. */
static inline bool plan_applies(const struct plan *plan)
{
    return plan->action == PLAN_SYNC || plan->action == PLAN_AUTO;
}

/* Returns the milliseconds that a delivery's effects may take from now on; 0: none. */
int plan_effect_ms(const struct delivery *d, int64_t deadline);

/* Commits the receipt as planned; as the functions of inbox.h. */
enum status plan_run(struct db *db, const struct plan *plan, const struct receipt *receipt,
                     struct receive_result *result) MUST_CHECK;

#endif
