/* wake.h: wake-ups, with which a commit ends the idle wait of workers and dispatchers on the same
 * host. A wake-up may be lost or spurious: polling remains the fallback, and no failure is
 * reported.
 *
 * A wake-up is an empty datagram to an abstract Unix socket, which needs no file, permission or
 * cleanup. The name is a hash of what the server says about the inbox (db_gate.sql), so programs
 * agree on it whatever their role, configuration or pooler. A session knows the name after its
 * first transaction. Each daemon binds one of WAKE_SLOTS numbered names and all of them are woken,
 * so that none takes another's wake-ups. */
#ifndef HOOKONCE_WAKE_H
#define HOOKONCE_WAKE_H

#include "postgres/db.h"
#include <stdbool.h>
#include <stdint.h>

#define WAKE_SLOTS 8

enum { WAKE_WORKERS = 1, WAKE_DISPATCHERS = 2, WAKE_ALL = WAKE_WORKERS | WAKE_DISPATCHERS };

/* Wakes the daemons of the session's inbox; whom is a set of the flags above, and may be empty.
 * Call it after COMMIT. Never blocks. */
void wake_send(struct db *db, int whom);
/* While workers are held, their wake-up is put off until the hold ends. For a caller that commits
 * receipts and then applies them itself. */
void wake_hold_workers(struct db *db, bool held);

/* Returns a socket that does not listen yet, which the caller closes; -1 on failure. Processes that
 * inherit it share it: a wake-up reaches the one that takes it first. */
int wake_open(void);
/* Makes the socket listen for a queue of the session's inbox, unless it does already; queue is the
 * name of its kind (queue.h). A socket that listens for another inbox cannot be renamed: then fd
 * becomes a new socket, which is not shared, and the result is true. fd -1 is legal. */
bool wake_listen(int fd, const struct db *db, const char *queue);
/* Returns whether a wake-up is pending. Never blocks; fd -1 is legal. */
bool wake_pending(int fd);
/* Like wake_pending, but also discards the wake-ups. */
bool wake_take(int fd);

/* Limits how often wake-ups cause a claim, with a token bucket. Occasional wake-ups act at once.
 * In a steady stream, work gathers into batches, and a flood puts little load on the database.
 * Zeroed, the bucket is full. */
struct wake_pace {
    int64_t full_at; /* clock_ms */
    int processes;   /* that share the socket, and so the limit; 0 counts as 1 */
};

/* Counts a claim that a wake-up has caused. */
void wake_pace_count(struct wake_pace *pace, bool found_work);
/* Returns for how many more milliseconds wake-ups must be left pending. */
int wake_pace_pause(const struct wake_pace *pace);

#endif
