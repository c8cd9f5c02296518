/* receipt.h: an event's row in webhook_inbox, as the caller describes it, and what became of it.
 * The structs own nothing: the event and the texts must outlive them. */
#ifndef HOOKONCE_RECEIPT_H
#define HOOKONCE_RECEIPT_H

#include "inbox/handler.h"

/* Why a thin event is parked whose handler needs the object (it raised SQLSTATE HK002). hookonce
 * reconcile fetches the object and applies the event. Queries compare park_reason with this text.
 */
#define PARK_WANTS_OBJECT "its object is wanted: run hookonce reconcile"

/* How an SQL function is bound to an event's type. */
enum binding {
    BINDING_UNKNOWN,
    BINDING_NONE,  /* the event is ignored, or applied by a handler in C */
    BINDING_OWN,   /* the function needs a transaction of its own */
    BINDING_SHARED /* the function may share a transaction with other events */
};

/* Whether the row exists, and on what terms the caller may apply it. */
enum receipt_row {
    ROW_NEW,       /* to be inserted, unless the event is a duplicate */
    ROW_UNCLAIMED, /* stored; applied only if no attempt has been made */
    ROW_CLAIMED,   /* stored and claimed by the caller; applied unless it is processed */
    ROW_PREVIEWED  /* stored; applied in any state, and then rolled back */
};

struct conf_endpoint;

struct receipt {
    const char *provider;
    const char *endpoint;
    const struct event *event;
    const struct handler *handler; /* the handler in C; NULL: none */
    enum receipt_row row;
    int attempt;      /* with ROW_CLAIMED; otherwise 0 */
    bool had_handler; /* a handler has failed on it, so without one it is parked, not ignored */
    bool test;        /* may be test traffic, which its outbox messages must inherit */
    /* It is stored and unreadable, but a route was sure to get it: only a handler parks it. */
    bool was_left_to_route;

    /* With ROW_NEW: */
    const struct conf_endpoint *configured; /* the endpoint that has received it; may be NULL */
    const char *request;                    /* the request context in JSON; NULL: none */
    const char *rules; /* for a duplicate with a different body (redelivery.h); NULL: none */
    bool forwards;     /* rules has the member "forward" (forward_rules.h) */
    bool ordered;      /* a forward may lock its aggregate until COMMIT */
};

enum outcome {
    OUTCOME_PROCESSED, /* the receipt and its effect are committed */
    OUTCOME_DUPLICATE, /* the receipt existed, or was processed by someone else */
    OUTCOME_IGNORED,   /* there is no handler: only the receipt is committed */
    OUTCOME_ACCEPTED,  /* the receipt is committed; its effect or a forward is pending */
    OUTCOME_SPOOLED,   /* no commit is confirmed: the request is in the spool */
    OUTCOME_PARKED     /* no retry can help: the receipt is committed with a review */
};

/* Returns the outcome's word, such as "processed". */
const char *outcome_word(enum outcome outcome);

/* The binding that a statement found. */
struct binding_run {
    enum binding binding; /* BINDING_UNKNOWN: the statement did not tell */
    int64_t us;           /* the time that the server took; 0: no function ran */
};

/* The result of a request that succeeded. */
struct receive_result {
    enum outcome outcome;
    bool awaits_retry; /* it is kept, but the provider must get an error (awaited.h) */
    bool is_retry;     /* an earlier request had stored the receipt, which awaited this one */
    bool other_body;   /* duplicate: the body differs from the first request's */
    struct binding_run run;
    int elements, duplicates;   /* counted in a body that is a list of events */
    struct park parked;         /* why the event was parked */
    char failure[DB_ERROR_MAX]; /* error of the effect, which a worker will retry; "": none */
};

#endif
