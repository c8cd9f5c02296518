/* refetch.h: stores a Mollie object that a retry has fetched for a parked receipt. The object gets
 * a receipt of its own, like any request, because the roles of db/roles.sql may not change a
 * receipt's type. Its state is applied once, even if its id is also posted again. No transaction is
 * open before or after a call. */
#ifndef HOOKONCE_REFETCH_H
#define HOOKONCE_REFETCH_H

#include "conf/conf.h"
#include "postgres/db.h"
#include "provider/event.h"

/* Commits the fetched event as due, with the forwards that the parked receipt lacks, and marks that
 * receipt as processed. Stores no event if a later request has already fetched the object. */
enum status refetch_store(struct db *db, const struct db_limits *limits,
                          const struct conf_endpoint *endpoint, const char *parked_id,
                          const struct event *fetched);

#endif
