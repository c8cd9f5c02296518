/* healthz.h: the health check for load balancers, which tells whether this responder can accept a
 * request for a site now. */
#ifndef HOOKONCE_HEALTHZ_H
#define HOOKONCE_HEALTHZ_H

#include "inbox/request.h"
#include "sites/sites.h"

/* Returns whether the request's path ends with /healthz. */
bool healthz_requested(const struct http_request *request) MUST_CHECK;

/* Returns ST_OK, and sets the reply's outcome, if the database ("healthy") or else the spool
 * ("spooling") accepts requests. ST_DB_DOWN: neither does. ST_METHOD: healthz is turned off. */
enum status healthz_check(struct site *site, struct request *r);

#endif
