/* site_process.h: the child process of one turn, as its parent sees it. */
#ifndef HOOKONCE_SITE_PROCESS_H
#define HOOKONCE_SITE_PROCESS_H

#include "cli/sites.h"
#include <sys/types.h>

enum { SITE_STDOUT, SITE_STDERR, SITE_REPORTS, SITE_PIPES };

/* Times are clock_ms. */
struct site_process {
    struct site_entry *site;
    pid_t pid;
    int pipes[SITE_PIPES]; /* -1: closed */
    enum site_phase phase;
    int64_t started, phase_since;
    int64_t stopped_at; /* when SIGTERM was sent; 0: not yet */
    int64_t kill_at;
    int64_t lasted_ms[SITE_DONE + 1]; /* by phase, once it is over */
    bool killed;
    bool retry; /* the site's previous turn failed */
    struct site_result result;
};

/* Loads the libraries that each child would otherwise load for itself. */
void site_process_prepare(void);
/* Returns false, with errno, if no process was started. Descriptors 0 to 2 must be open. */
bool site_process_start(struct site_process *p, const struct site_plan *plan,
                        const struct site_turn *turn) MUST_CHECK;
/* Reads from one of the pipes. Returns whether more may be waiting. */
bool site_process_read(struct site_process *p, int pipe);
/* Asks the process to end its turn. */
void site_process_stop(struct site_process *p);
void site_process_kill(struct site_process *p);
/* Completes p->result and closes the pipes. code is from waitpid. */
void site_process_ended(struct site_process *p, int code);

#endif
