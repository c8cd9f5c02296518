/* drain.h: works what waits in the database after an answer has left, for the configuration's key
 * drain: receipts first, then messages. The process takes no delivery meanwhile. */
#ifndef HOOKONCE_DRAIN_H
#define HOOKONCE_DRAIN_H

#include "sites/sites.h"

/* Returns whether drain_site may have work. Does not query the database. */
bool drain_wanted(const struct site *site);

/* Starts the alerts that healthz asked for and, under plain CGI, replays the spool. Then works for
 * the site's drain time, and begins nothing afterwards. */
void drain_site(struct site *site);

#endif
