/* store_or_spool.h: stores one verified request in the database, under the circuit breaker
 * (breaker.h), and falls back on the spool (spool.h). No transaction is open on entry or return. */
#ifndef HOOKONCE_STORE_OR_SPOOL_H
#define HOOKONCE_STORE_OR_SPOOL_H

#include "inbox/request.h"
#include "sites/sites.h"

/* Commits the request or, if the database fails and the endpoint spools, flushes it to the spool
 * (OUTCOME_SPOOLED). For a limited time, it also goes there rather than overtake the spool's files.
 * If neither works, returns the database's status. */
enum status store_or_spool(struct site *site, struct request *r);

/* Returns whether store_or_spool may spool a request without trying the database: during a known
 * outage, or behind files that still wait. Such a request must not be stored in a batch. */
bool spool_takes_over(const struct conf *conf);
/* Returns whether the spool would take a request for some endpoint. */
bool spool_accepts(const struct conf *conf, const struct http_request *request);

/* Returns when a request arrived, in microseconds since 1970. The spool's files have this order. */
int64_t spool_arrival_us(const struct request *r);

#endif
