/* lost_attempts.h: records attempts whose lease has expired without a result, for the event's
 * timeline and for the finding attempts_killed. The process that claims the work next does so,
 * before it begins. This is best effort: a failure must not keep the work from being done. */
#ifndef HOOKONCE_LOST_ATTEMPTS_H
#define HOOKONCE_LOST_ATTEMPTS_H

#include "postgres/db.h"

#define LOST_ATTEMPT_ERROR "no result: the process was killed, or lost its database connection"

/* Commits sql, which adds the attempts to their history and returns the start and end of their
 * leases. Then records the processes that held those. drain: the key "drain" is on. Needs a ready
 * session without a transaction, and extends its deadline by the time taken. */
void lost_attempts_record(struct db *db, const char *sql, const struct db_params *params,
                          bool drain);

#endif
