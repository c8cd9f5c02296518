/* breaker.h: keeps work that hangs from occupying the processes that other work needs.
 *
 * A hang opens the narrowest circuit (circuit.h) that explains it: that of one event type at one
 * endpoint. Only a database that does not respond at all opens the circuit of its site or server.
 * While a circuit is open because of a hang, only some attempts (probes) are allowed. Besides, a
 * long wait is ended early if too many processes are waiting already (a bulkhead). An attempt that
 * is denied or ended early is an ordinary database failure, so no guarantee depends on this module.
 *
 * Each use of a site's session begins with breaker_enter, and ends with breaker_leave or
 * breaker_cancel. A struct breaker lives for that one attempt, and owns no memory. */
#ifndef HOOKONCE_BREAKER_H
#define HOOKONCE_BREAKER_H

#include "sites/circuit.h"
#include "sites/sites.h"

struct request;

enum breaker_use {
    BREAKER_REQUEST,     /* may be denied */
    BREAKER_DEFERRABLE,  /* likewise, but its handler can be left to a worker */
    BREAKER_LAST_CHANCE, /* the event is lost unless it is stored now: never denied */
    BREAKER_BATCH,       /* denied while a circuit is open */
    BREAKER_CHECK,       /* a health check: never denied, and changes no circuit */
    BREAKER_BACKGROUND   /* may be denied; its success proves nothing about requests */
};

struct breaker {
    struct site *site;
    enum breaker_use use;
    uint64_t site_key, type_key; /* of the site's circuit, and of the event type's */
    uint64_t key;                /* site_key if the site's or server's circuit is open */
    uint64_t event;              /* a hash of the event's id; 0: none */
    int64_t began;               /* clock_ms */
    struct circuit_failure last; /* of the open circuit; CIRCUIT_NO_FAULT: all are closed */
    bool probes;                 /* this attempt is the pool's probe of an open circuit */
    bool defers;                 /* store the receipt without running its handler */
    bool stalled;                /* the database was silent for DB_STALL_MS */
    bool ended_early;            /* the bulkhead ended that wait */
};

/* Returns whether the site's session may be used, and reserves its connection. If not, b->last says
 * why, and breaker_leave must not follow. r: NULL unless the attempt stores one request. */
bool breaker_enter(struct breaker *b, struct site *site, enum breaker_use use,
                   const struct request *r) MUST_CHECK;
/* Records how the attempt ended. handler_error: why a stored event was left to a worker, or "". */
void breaker_leave(struct breaker *b, enum status status, const char *handler_error);
/* Ends an attempt that says nothing about the database. */
void breaker_cancel(struct breaker *b);

/* Returns whether a failed transaction may be retried. *pause: whether to sleep before that. */
bool breaker_allows_retry(struct breaker *b, bool *pause) MUST_CHECK;

/* Returns whether the last attempt for the request's event type hung, in any process. */
bool breaker_suspects(const struct site *site, const struct request *r) MUST_CHECK;
/* Returns whether this process's last request for the site failed while the pool serves other
 * sites too: optional work should be left out. */
bool breaker_is_wary(const struct site *site) MUST_CHECK;

#endif
