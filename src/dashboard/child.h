/* child.h: runs a command that can outlast a request in its own process, with the request's
 * configuration file, variables and user, and collects its output. */
#ifndef HOOKONCE_CHILD_H
#define HOOKONCE_CHILD_H

#include "cli/cmd.h"
#include "page.h"

#define CHILD_ARGS_MAX 10
#define CHILD_SECONDS  15 /* how long a request waits; the command then continues */
#define CHILD_RUNNING  (-1)
#define CHILD_KILLED   256

struct child {
    const char *args[CHILD_ARGS_MAX]; /* after the command's name */
    int count;
    bool machine;      /* collects only standard output, not stderr */
    struct buf output; /* the output; the caller releases it */
    int code;          /* exit code, CHILD_RUNNING, or CHILD_KILLED by a signal */
};

/* Adds an argument. child_run fails if there are more than CHILD_ARGS_MAX. */
void child_add(struct child *child, const char *arg);
/* Runs the command in the name of the logged-in user. ST_OK: the command was started. */
enum status child_run(struct page *p, const struct cmd *cmd, struct child *child);

#endif
