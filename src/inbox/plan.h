/* plan.h: decides what is committed for an event before the response. Single requests, batches,
 * lists and spool replays all ask here; no other code interprets the endpoint's mode. */
#ifndef HOOKONCE_PLAN_H
#define HOOKONCE_PLAN_H

#include "inbox/statement.h"
#include "inbox/store.h"

enum plan_mode {
    PLAN_SYNC,     /* the receipt with its effect, or nothing */
    PLAN_FAILED,   /* the receipt alone, with the handler's error, to await the provider's retry */
    PLAN_AUTO,     /* the receipt with its effect, or else the receipt alone */
    PLAN_ASYNC,    /* the receipt alone, for a worker */
    PLAN_FILTERED, /* the receipt as ignored: the event is not for handlers */
};

struct plan {
    enum plan_mode mode;
    const struct handler *handler; /* the handler in C; NULL: none */
    const char *why;               /* for PLAN_FILTERED and PLAN_FAILED */
    int limit_ms;                  /* for the effect with PLAN_AUTO */
};

/* deadline: clock_ms by which the database work must end. */
struct plan plan_event(const struct request *r, const struct event *event, int64_t deadline);

/* Returns the milliseconds that a request's effects may take from now on; 0: none. */
int plan_effect_ms(const struct request *r, int64_t deadline);

/* Returns the history of the request's type; NULL if the plan runs no handler. */
struct type_record *plan_history(const struct plan *plan, struct store_state *state,
                                 const struct request *r, const struct event *event);

/* Describes the planned statement, for a batch or a list. */
void plan_item(const struct plan *plan, const struct receipt *receipt, struct receive_item *item);

#endif
