/* drainers.h: the background processes of a FastCGI process. A drainer is a child that processes
 * one site's queues (drain.h) whenever its parent asks, with a database connection of its own. It
 * is kept while requests keep coming, so that a request costs neither a fork nor a login.
 *
 * The parent never waits for a drainer. It retires one by closing their socket, also by exiting;
 * the drainer then finishes what was requested. If fork is refused, the work is left to cron. */
#ifndef HOOKONCE_DRAINERS_H
#define HOOKONCE_DRAINERS_H

#include "sites/sites.h"

/* Asks the site's drainer for a drain. A site that has none waits for drainers_tend. */
void drainers_request(struct site *site);

/* Retires unused drainers, and starts new ones while there are fewer than limit. Returns the
 * milliseconds until the next call at the latest. */
int drainers_tend(int limit);

#endif
