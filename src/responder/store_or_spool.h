/* store_or_spool.h: stores one verified request in the database, under the circuit breaker
 * (breaker.h), and falls back on the spool (spool.h). No transaction is open on entry or return. */
#ifndef HOOKONCE_STORE_OR_SPOOL_H
#define HOOKONCE_STORE_OR_SPOOL_H

#include "inbox/request.h"
#include "sites/sites.h"

/* Commits the request or, if the database fails and the endpoint spools, flushes it to the spool
 * (OUTCOME_SPOOLED). If neither works, returns the database's status. */
enum status store_or_spool(struct site *site, struct request *r) MUST_CHECK;

/* Returns whether the spool's marker says that a connection has failed, and none has succeeded
 * since. */
bool spool_in_outage(const struct conf *conf);
/* Returns whether the spool would take a request for some endpoint. */
bool spool_accepts(const struct conf *conf, const struct http_request *request);

#endif
