/* breaker.h: keeps a site whose database hangs from occupying the processes that other sites need.
 * Every use of a site's session in the responder stands between breaker_enter and breaker_leave,
 * which consult and update the circuits of the site and of its server (circuit.h). In between, a
 * long wait is ended early if too many processes wait already (a bulkhead). An attempt that is
 * denied or ended early is an ordinary database failure, so no guarantee depends on this module.
 * A struct breaker lives for one attempt, and owns no memory. */
#ifndef HOOKONCE_BREAKER_H
#define HOOKONCE_BREAKER_H

#include "sites/circuit.h"
#include "sites/sites.h"

enum breaker_use {
    BREAKER_DELIVERY,    /* may be denied */
    BREAKER_DEFERRABLE,  /* likewise, but its handler can be left to a worker */
    BREAKER_LAST_CHANCE, /* deferrable or not, it is lost unless stored now: never denied */
    BREAKER_BATCH,       /* denied while a circuit is open */
    BREAKER_CHECK,       /* a health check: never denied, and changes no circuit */
    BREAKER_BACKGROUND   /* may be denied; its success proves nothing about deliveries */
};

struct breaker {
    struct site *site;
    enum breaker_use use;
    uint64_t key;
    int64_t began;               /* clock_ms */
    struct circuit_failure last; /* of the open circuit; CIRCUIT_NO_FAULT: both are closed */
    bool probes;                 /* has the pool's turn to try an open circuit */
    bool defers;                 /* store the receipt without running its handler */
    bool stalled, ended_early;
};

/* Returns whether the site's session may be used, and reserves its connection. If not, b->last says
 * why, and breaker_leave must not follow. */
bool breaker_enter(struct breaker *b, struct site *site, enum breaker_use use) MUST_CHECK;
/* Records how the attempt ended. event identifies it; 0: none. handler_error: why a stored event
 * was left to a worker, or "". */
void breaker_leave(struct breaker *b, enum status status, uint64_t event,
                   const char *handler_error);
/* Ends an attempt that says nothing about the database. */
void breaker_cancel(struct breaker *b);

/* Returns whether a failed transaction may be retried. *pause: whether to sleep before that. */
bool breaker_allows_retry(struct breaker *b, bool *pause) MUST_CHECK;

/* Returns whether the site's last attempt failed while the pool serves other sites too: optional
 * work should be left out. */
bool breaker_is_wary(const struct site *site) MUST_CHECK;

#endif
