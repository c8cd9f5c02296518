/* parts.h: supervises the processes of serve. It starts each part when it is due, notices its end,
 * and stops all of them in order. It knows nothing of what they do. */
#ifndef HOOKONCE_SERVE_PARTS_H
#define HOOKONCE_SERVE_PARTS_H

#include "feed.h"
#include "process.h"

#define PARTS_MAX 16

/* A stage is stopped when those before it have ended: open requests need the FastCGI programs, and
 * everything needs the database. The web server outlasts the first stage, which may have to wait
 * for a slow forward, because some providers never repeat a request that was refused. */
enum stop_stage { STOP_FIRST, STOP_WEB, STOP_FASTCGI, STOP_DATABASE, STOP_STAGES };

struct part {
    const char *name;
    struct process process;
    enum {
        PART_ESSENTIAL, /* its end stops serve */
        PART_REPLACED,  /* is started again */
        PART_TASK       /* is expected to end */
    } kind;
    int repeat_ms; /* a task's pause after a success; 0: it is finished */
    int retry_ms;  /* and after a failure */
    enum stop_stage stage;
    int stop_signal; /* 0: SIGTERM */
    int64_t due;     /* clock_ms of the next start */

    pid_t pid;        /* 0: not running */
    int64_t failures; /* of a task, since its last success */
    bool succeeded;   /* a task, at least once */
};

struct parts {
    const struct state *state;
    struct feed feed;
    struct part all[PARTS_MAX];
    int count;
    int exits_fd; /* readable when a child has ended */
    int wait_fd;  /* readable with that or with the feed */
    bool failed;  /* an essential part has ended, which was reported */
};

/* Also installs the handlers of stop.h. Reports a failure. */
enum status parts_open(struct parts *parts, const struct state *state);
/* Adds a copy of a part, which it returns, and starts it if it is due. */
struct part *parts_add(struct parts *parts, const struct part *part);
/* Waits up to timeout_ms for something to happen, and handles it. Returns false if serve must stop.
 */
bool parts_step(struct parts *parts, int timeout_ms) MUST_CHECK;
/* Returns when all parts have ended. Kills those that take more than 90 seconds. */
void parts_stop(struct parts *parts);

#endif
