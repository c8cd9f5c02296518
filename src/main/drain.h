/* drain.h: implements the configuration key "drain". After a response has been sent, the responder
 * does the work of a worker and then of a dispatcher. It accepts no delivery in the meantime. */
#ifndef HOOKONCE_DRAIN_H
#define HOOKONCE_DRAIN_H

#include "sites/sites.h"

/* Returns whether drain_site may have work. Does not query the database. */
bool drain_wanted(const struct site *site);

/* Starts the alerts that healthz requested and, under plain CGI, replays the spool. Then processes
 * the queues, and starts no new work once the site's drain time is over. */
void drain_site(struct site *site);

#endif
