/* queue.h: the loop that works a queue in the database: receipts (worker.h) or messages
 * (dispatch.h). It has four kinds of step, and runs each only when there is a reason:
 * - A look is one cheap query that says when work is due. An idle queue costs nothing else.
 * - A claim takes due rows, which are then worked, or released if they were not begun.
 * - A sweep handles due rows that no claim takes, such as those that have used up their attempts.
 * - The upkeep has the checks and repairs that no row asks for. It runs once a minute (upkeep.h).
 * After a request to stop, the loop finishes the current item. The session is the caller's. */
#ifndef HOOKONCE_QUEUE_H
#define HOOKONCE_QUEUE_H

#include "common/compiler.h"
#include "common/status.h"
#include "postgres/db.h"
#include <stdbool.h>
#include <stdint.h>

/* Without work, the pause between two looks grows from the first of these to the second. */
#define QUEUE_POLL_MS     210
#define QUEUE_POLL_MAX_MS 5000

struct queue;

/* The result of a look. */
struct queue_outlook {
    bool due; /* a claim may find work */
    /* The clock_ms at which the next row is due; INT64_MAX: none is. Rows that have been due for
     * seconds are held for some other reason, and do not count. */
    int64_t next_due;
};

/* What a period of work has achieved, and why it has ended (worker/overtime.h). */
struct queue_progress {
    bool succeeded;     /* an event was stored or applied, or a message was delivered */
    bool cut_short;     /* the time ran out while a backlog was advancing */
    bool database_down; /* the database could not be used, and may soon be back */
};

/* Runs the query of a look. Its first two columns are due, and the milliseconds until next_due or
 * null. The caller frees *rows, which may have further columns. */
enum status queue_look_query(struct db *db, const char *sql, const struct db_params *params,
                             struct queue_outlook *outlook, struct db_rows **rows);

/* The functions for one kind of queue. On each call the session is ready and its deadline set. */
struct queue_kind {
    const char *name; /* in the log and in webhook_workers: "receipts" */
    enum status (*look)(const struct queue *q, struct queue_outlook *outlook);
    /* Claims up to most items and sets *count. release must follow. */
    enum status (*claim)(const struct queue *q, int most, int *count);
    /* Works the i-th item, or several from the i-th on; logs and commits each result. Returns how
     * many items were worked; 0: call again. */
    int (*work)(const struct queue *q, int i);
    /* Releases the items from the i-th on, if any, and frees the claim. */
    void (*release)(const struct queue *q, int i);
    /* Sets *again if it has left some rows for another sweep, or made some due. */
    enum status (*sweep)(const struct queue *q, int *dead_lettered, bool *again);
    /* May be NULL. Its cost must not depend on the backlog. */
    enum status (*upkeep)(const struct queue *q);
    /* Locks one due row if there is a synchronous standby. That changes nothing, but makes COMMIT
     * wait for the standby. */
    const char *probe_sql;
    /* For a kind that keeps work or state between claims, else NULL; the session may be lost. wait
     * takes the place of sleeping: it returns early when fd (-1: none) is readable, and does not
     * read it. finish completes the work when the loop ends, unless another loop continues it. */
    void (*wait)(const struct queue *q, int fd, int ms);
    void (*finish)(const struct queue *q, bool continued);
};

/* A process's heartbeats for one queue. Zeroed, one is due. */
struct queue_heartbeat {
    /* The process counts as running until queue_run returns. Otherwise it only records, as a part
     * of the upkeep, that the queue has been worked. */
    bool running;
    int64_t next,
        next_check; /* clock_ms: of the heartbeat, and of checking that it may be written */
    int backend;    /* of the last heartbeat: a new session sends one at once */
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
    /* Returns whether another loop follows, which takes over the work in flight. May be NULL. */
    bool (*continues)(void *self);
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
    /* Such loops start often, so this one does not begin with the upkeep unless that is due. */
    bool frequent;
    uint64_t upkeep_hash;                  /* of the settings that the upkeep depends on */
    struct queue_heartbeat *heartbeat;     /* NULL: none are sent */
    const struct queue_observer *observer; /* may be NULL */
};

/* Works until nothing is due, the time is up, a stop is asked for, or the database fails. Unless
 * next_due is NULL, it gets the value of the last look. */
enum status queue_drain(const struct queue *q, int64_t *next_due);

/* Records that the process no longer works the queue, if there is a session. queue_run does so
 * itself. */
void queue_leave(const struct queue *q);
/* Records a request for healthz that starts a drain as a scheduled run. Needs a ready session. */
void queue_note_healthz(struct db *db);
/* Moves the heartbeats of a restored database to the present. They are as old as the backup, so
 * until the next ones the health check would report that every service and cron job has stopped.
 * One that does not return is still reported. Does nothing without the privileges. */
enum status queue_renew_heartbeats(struct db *db);

/* Works until a stop is asked for or until_ms. With drain also ends when nothing is due, or with
 * the first failure, which is returned. Without drain waits for an unavailable database. */
enum status queue_run(const struct queue *q);

#endif
