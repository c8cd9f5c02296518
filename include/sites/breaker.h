/* breaker.h: keeps a site whose database hangs from occupying the processes that other sites need.
 *
 * Each site and each database server has a circuit, which all processes of a user share. It opens
 * after two failures in a row, and closes after a success or a minute without a failure. While a
 * circuit is open because of a hang, only occasional attempts (probes) are allowed. Besides, a long
 * wait is ended early if too many processes are waiting already (a bulkhead). An attempt that is
 * denied or ended early is an ordinary database failure, so no guarantee depends on this module.
 *
 * Each use of a site's session begins with breaker_enter, and ends with breaker_leave or
 * breaker_cancel. A struct breaker lives for that one attempt, and owns no memory. */
#ifndef HOOKONCE_BREAKER_H
#define HOOKONCE_BREAKER_H

#include "sites/sites.h"

#define CIRCUIT_ERROR_MAX 200

enum circuit_fault {
    CIRCUIT_NO_FAULT,
    CIRCUIT_QUICK,   /* the attempt failed without a long wait */
    CIRCUIT_HANDLER, /* the handler hung, but the receipt was stored for a worker */
    CIRCUIT_HANG     /* nothing was stored after a long wait */
};

/* Its layout is part of the format of the shared map "circuits". */
struct circuit_failure {
    enum circuit_fault fault;
    enum status status;
    uint64_t event; /* repeated failures of one event count once; 0: no event */
    int64_t at;     /* pool_now of the last failed delivery; 0 for background work */
    char error[CIRCUIT_ERROR_MAX];
};

enum breaker_use {
    BREAKER_DELIVERY,    /* may be denied */
    BREAKER_DEFERRABLE,  /* likewise, but its handler can be left to a worker */
    BREAKER_LAST_CHANCE, /* the event is lost unless it is stored now: never denied */
    BREAKER_BATCH,       /* denied while a circuit is open */
    BREAKER_CHECK,       /* a health check: never denied, and changes no circuit */
    BREAKER_BACKGROUND   /* may be denied; its success proves nothing about deliveries */
};

struct breaker {
    struct site *site;
    enum breaker_use use;
    uint64_t key;                /* of the site's circuit */
    int64_t began;               /* clock_ms */
    struct circuit_failure last; /* of the open circuit; CIRCUIT_NO_FAULT: both are closed */
    bool probes;                 /* this attempt is the pool's probe of an open circuit */
    bool defers;                 /* store the receipt without running its handler */
    bool stalled;                /* the database was silent for DB_STALL_MS */
    bool ended_early;            /* the bulkhead ended that wait */
};

/* Returns whether the site's session may be used, and reserves its connection. If not, b->last says
 * why, and breaker_leave must not follow. */
bool breaker_enter(struct breaker *b, struct site *site, enum breaker_use use) MUST_CHECK;
/* Records how the attempt ended. event: a hash of the event's id; 0: none. handler_error: why a
 * stored event was left to a worker, or "". */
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
