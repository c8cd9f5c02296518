/* site_pool.h: the running turns, and the rules for admitting another. A turn occupies one of the
 * jobs only while it makes progress, so a hung or slow site delays no other; the number of
 * processes and of connections is bounded all the same. */
#ifndef HOOKONCE_SITE_POOL_H
#define HOOKONCE_SITE_POOL_H

#include "site_process.h"

#define SITE_POOL_MAX 300 /* their pipes fit into the usual limit of 1024 descriptors */

struct site_pool {
    int jobs, spare;
    int count;
    int signal_fd;
    int64_t recent_ms[8][SITE_CONNECTED + 1]; /* lasted_ms of the last turns that were served */
    unsigned served;
    struct site_process of[SITE_POOL_MAX];
};

/* Returns false, with errno, on failure. Blocks SIGCHLD. */
bool site_pool_init(struct site_pool *pool, const struct site_plan *plan) MUST_CHECK;
void site_pool_release(struct site_pool *pool);

/* Returns whether a turn may start. retry: for a site whose previous turn failed. */
bool site_pool_has_room(const struct site_pool *pool, bool retry) MUST_CHECK;
/* Ends a turn that is idle or has had its time, for the sake of a waiting site. */
void site_pool_make_room(struct site_pool *pool);
/* Relays output for at most ms, and kills the processes that are overdue. */
void site_pool_wait(struct site_pool *pool, int ms);
/* Removes a process that has ended, and copies it to *ended. Returns false if there is none. */
bool site_pool_reap(struct site_pool *pool, struct site_process *ended) MUST_CHECK;

#endif
