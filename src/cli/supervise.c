#include "cli/supervise.h"

#include "common/clock.h"
#include "common/log.h"
#include "common/stop.h"

#include <errno.h>
#include <signal.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

enum { POLL_MS = 200, DELAY_FIRST_MS = 1000, DELAY_MAX_MS = 30000, STEADY_MS = 60000 };

struct child {
    pid_t pid;     /* 0: none runs */
    int64_t began; /* clock.h, milliseconds */
    int64_t next;  /* earliest next start */
    int restarts;  /* since it last ran for STEADY_MS */
    bool over;     /* ended, and is not started again */
};

static void start_child(const struct supervisor *s, struct child *child, int job)
{
    pid_t parent = getpid(), pid = fork();

    child->began = clock_ms();
    if (pid == 0) {
        prctl(PR_SET_PDEATHSIG, SIGTERM); /* a parent killed with -9 leaves no orphans */
        _exit(getppid() != parent ? 0 : (int)s->run(s->self, job));
    }
    child->pid = pid > 0 ? pid : 0;
    child->next = clock_ms() + DELAY_FIRST_MS; /* if fork failed */
    if (pid < 0)
        log_say("could not start a worker: %s", strerror(errno));
}

static void child_ended(const struct supervisor *s, struct child *child, int job, int code,
                        enum status *worst)
{
    enum status status = WIFEXITED(code) ? (enum status)WEXITSTATUS(code) : ST_INTERNAL;
    int delay_ms;

    child->pid = 0;
    child->over = !s->restart || stop_requested();
    if (child->over) {
        if (status != ST_OK)
            *worst = status;
        return;
    }
    if (clock_ms() - child->began > STEADY_MS)
        child->restarts = 0;
    delay_ms = (int)backoff_ms(DELAY_FIRST_MS, DELAY_MAX_MS, child->restarts++);
    child->next = clock_ms() + delay_ms;
    if (WIFSIGNALED(code))
        log_say("worker %d was terminated by signal %d: restarting in %d s", job, WTERMSIG(code),
                delay_ms / 1000);
    else
        log_say("worker %d exited (%s): restarting in %d s", job, status_word(status),
                delay_ms / 1000);
}

static void reap(const struct supervisor *s, struct child *children, enum status *worst)
{
    pid_t pid;
    int code;

    while ((pid = waitpid(-1, &code, WNOHANG)) > 0) {
        for (int job = 0; job < s->jobs; job++) {
            if (children[job].pid == pid)
                child_ended(s, &children[job], job, code, worst);
        }
    }
}

/* Starts the children that are due. Returns whether any child runs or is still to be started. */
static bool start_due(const struct supervisor *s, struct child *children)
{
    bool any = false;

    for (int job = 0; job < s->jobs; job++) {
        struct child *child = &children[job];

        if (child->pid == 0 && !child->over && !stop_requested() && clock_ms() >= child->next)
            start_child(s, child, job);
        any = any || child->pid != 0 || (!child->over && !stop_requested());
    }
    return any;
}

enum status supervise(const struct supervisor *s)
{
    struct child children[SUPERVISE_JOBS_MAX];
    enum status worst = ST_OK;
    bool signalled = false;

    memset(children, 0, sizeof(children));
    while (start_due(s, children)) {
        if (stop_requested()) {
            for (int job = 0; job < s->jobs && !signalled; job++) {
                if (children[job].pid != 0)
                    kill(children[job].pid, SIGTERM);
            }
            signalled = true;
            clock_jitter(20, 50, INT64_MAX);
        } else {
            stop_wait(-1, POLL_MS);
        }
        reap(s, children, &worst);
    }
    return worst;
}
