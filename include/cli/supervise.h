/* supervise.h: keeps several identical processes running. The parent forks the children and
 * restarts those that die, with exponential backoff. On a stop signal it terminates all children
 * and waits for them. The parent opens no database session: each child opens its own after the
 * fork. */
#ifndef HOOKONCE_SUPERVISE_H
#define HOOKONCE_SUPERVISE_H

#include "common/compiler.h"
#include "common/status.h"
#include <stdbool.h>

#define SUPERVISE_JOBS_MAX 256

struct supervisor {
    int jobs;
    bool restart; /* false: a child's end is final (drain) */
    enum status (*run)(void *self, int job);
    void *self;
};

/* Returns when all children have ended, after a stop or without restart: ST_OK, or the status of
 * the last child that failed. */
enum status supervise(const struct supervisor *s);

#endif
