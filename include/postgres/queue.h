/* queue.h: the loop that works a queue in the database: receipts (worker.h) or messages
 * (dispatch.h). The loop claims what is due, works it, releases what was not begun, periodically
 * sweeps for rows to dead-letter, and waits for work and for the database. After a request to stop,
 * the loop finishes the current item. The session is the caller's. */
#ifndef HOOKONCE_QUEUE_H
#define HOOKONCE_QUEUE_H

#include "common/compiler.h"
#include "common/status.h"
#include "postgres/db.h"
#include <stdbool.h>
#include <stdint.h>

#define QUEUE_POLL_MS 210 /* between two claims while nothing is due, unless a wake-up comes */

struct queue;

/* The functions for one kind of queue. On each call the session is ready and its deadline set. */
struct queue_kind {
    const char *name; /* in the log and in webhook_workers: "receipts" */
    /* Claims up to most items and sets *count. release must follow. */
    enum status (*claim)(const struct queue *q, int most, int *count);
    /* Works the i-th item, or several from the i-th on; logs and commits each result. Returns how
     * many items were worked; 0: call again. */
    int (*work)(const struct queue *q, int i);
    /* Releases the items from the i-th on, if any, and frees the claim. */
    void (*release)(const struct queue *q, int i);
    enum status (*sweep)(const struct queue *q, int *dead_lettered);
    /* Locks one due row if there is a synchronous standby. That changes nothing, but makes COMMIT
     * wait for the standby. */
    const char *probe_sql;
    /* Returns a query for the milliseconds until the next row is due, or null. Rows that have been
     * due for seconds are held for some other reason, and must not count. */
    const char *next_due_sql;
    /* For a kind that keeps work or state between claims, else NULL; the session may be lost. wait
     * takes the place of sleeping: it returns early when fd (-1: none) is readable, and does not
     * read it. finish completes the work when the loop ends. */
    void (*wait)(const struct queue *q, int fd, int ms);
    void (*finish)(const struct queue *q);
};

/* A process's heartbeats for one queue. Zeroed, one is due. */
struct queue_heartbeat {
    bool running; /* the process counts as running until queue_run returns */
    int64_t next; /* clock_ms */
    int backend;  /* of the last heartbeat: a new session sends one at once */
    /* For a drain that is one turn of a daemon: the daemon's pid, and the longest time until the
     * next turn. 0 otherwise. */
    int daemon_pid, pause_ms;
};

/* Lets the caller follow the loop. */
struct queue_observer {
    /* Called between items, and twice a second in a pause. Once it has returned true it
     * must do so until the loop has ended, as after a request to stop. */
    bool (*interrupts)(void *self);
    void (*claimed)(void *self); /* before work begins; may be NULL */
    void *self;
};

struct queue {
    const struct queue_kind *kind;
    void *self; /* data of the kind */
    struct db *db;
    int batch;
    int lease_ms;     /* how long a claim lasts */
    int work_ms;      /* longest time that one item takes */
    int turn_fd;      /* lock file: only the idle process that holds the lock polls; -1: none */
    int wake_fd;      /* readable after a wake-up (wake.h); -1: none */
    int processes;    /* that share wake_fd; 0 counts as 1 */
    int idle_poll_ms; /* without work, disconnect and back off up to this pause; 0: never */
    bool drain;       /* end when nothing is due */
    int64_t until_ms; /* begin nothing after this time (clock.h); INT64_MAX: no end */
    struct queue_heartbeat *heartbeat;     /* NULL: none are sent */
    const struct queue_observer *observer; /* may be NULL */
};

/* Claims once and works the claim. *count is the number of items worked. */
enum status process_next(const struct queue *q, int *count) MUST_CHECK;

/* Works until nothing is due, the time is up, a stop is asked for, or the database fails. Sweeps
 * from the clock_ms *next_sweep on, and then sets the next time; 0: sweeps at once. */
enum status queue_drain(const struct queue *q, int64_t *next_sweep) MUST_CHECK;

/* Returns ms, or less if a known row is due sooner; 0 if the query fails. */
int queue_until_due(const struct queue *q, int ms);

/* Sends a heartbeat if one is due, without working. */
void queue_beat(const struct queue *q);

/* Records that the process no longer works the queue, if there is a session. queue_run does so
 * itself. */
void queue_leave(const struct queue *q);

/* Works until a stop is asked for or until_ms. With drain also ends when nothing is due, or with
 * the first failure, which is returned. Without drain waits for an unavailable database. */
enum status queue_run(const struct queue *q) MUST_CHECK;

#endif
