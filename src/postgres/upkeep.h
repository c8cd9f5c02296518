/* upkeep.h: lets processes share the upkeep of a queue (queue.h), so that it runs once a minute
 * however many of them start. The time of the last one is in shared memory (shared_map.h), where
 * reading it costs the database nothing. It counts for the processes of one user and host that have
 * the same connection string and schema. A migration, a restored dump or another upkeep_hash makes
 * the upkeep due, and so does losing that memory. The session must have run a transaction. */
#ifndef HOOKONCE_UPKEEP_H
#define HOOKONCE_UPKEEP_H

#include "postgres/queue.h"

#define UPKEEP_SECONDS 60

/* Returns whether this process must do the upkeep now. Others then skip it, but only if the
 * previous one has succeeded: nothing is claimed before the upkeep's checks have passed once. */
bool upkeep_take(const struct queue *q) MUST_CHECK;
/* Notes that the upkeep has succeeded. */
void upkeep_done(const struct queue *q);
/* Makes the upkeep due for every process. */
void upkeep_forget(const struct queue *q);

#endif
