/* spool_replay.h: stores spooled requests in the database, oldest first. A file is removed only
 * after COMMIT; a crash in between causes a duplicate, which the receipt's key absorbs. One process
 * replays at a time. No transaction is open on entry or return; the session's deadline is kept.
 * Without a spool, or with an empty one, the database is not touched. Failures are logged. */
#ifndef HOOKONCE_SPOOL_REPLAY_H
#define HOOKONCE_SPOOL_REPLAY_H

#include "conf/conf.h"
#include "inbox/store.h"
#include "postgres/db.h"
#include "postgres/queue.h"
#include <stdint.h>

/* What a process remembers between replays. A zeroed struct is the initial state. */
struct spool_replay {
    struct store_state store;
    int64_t next;      /* clock_ms of the next step */
    unsigned failures; /* consecutive steps that failed */
    bool disconnected; /* the last step failed for want of a connection */
    bool stored;       /* a step has stored a request; the caller resets this */
};

/* For commands: tries each file once, and begins nothing after until_ms (clock.h). Adds what it has
 * achieved to *progress, unless that is NULL. */
void spool_replay_all(const struct conf *conf, struct db *db, int64_t until_ms,
                      struct queue_progress *progress);
/* For the work after a response: the same for the files that are due. */
void spool_replay_due(const struct conf *conf, struct db *db, int64_t until_ms,
                      struct queue_progress *progress);
/* Returns whether a replay has work now, and no outage is known. Does not query the database. */
bool spool_replay_pending(const struct conf *conf);
/* Returns the age in milliseconds of the newest file that no replay has tried; INT64_MAX: there is
 * none. Does not query the database. */
int64_t spool_newest_age(const struct conf *conf);
/* Returns whether it is time for spool_replay_step. */
bool spool_replay_is_due(const struct spool_replay *state, const struct db *db);
/* For long-running processes: replays briefly, once a step is due. Returns the milliseconds until
 * the next step. */
int spool_replay_step(struct spool_replay *state, const struct conf *conf, struct db *db);

#endif
