#define _GNU_SOURCE /* ppoll */
#include "common/stop.h"

#include <poll.h>
#include <signal.h>
#include <string.h>
#include <sys/epoll.h>

static const int stop_signals[] = {SIGTERM, SIGINT, SIGHUP, SIGUSR1};
static volatile sig_atomic_t requested;
static sigset_t while_waiting;

static void on_stop(int sig UNUSED)
{
    requested = 1;
}

void stop_install(void)
{
    struct sigaction act, ignore;
    sigset_t block;

    memset(&act, 0, sizeof(act));
    act.sa_handler = on_stop;
    memset(&ignore, 0, sizeof(ignore));
    ignore.sa_handler = SIG_IGN;
    sigemptyset(&block);
    for (size_t i = 0; i < ARRAY_LEN(stop_signals); i++)
        sigaddset(&block, stop_signals[i]);
    sigprocmask(SIG_BLOCK, &block, &while_waiting);
    for (size_t i = 0; i < ARRAY_LEN(stop_signals); i++) {
        sigdelset(&while_waiting, stop_signals[i]); /* a parent may have blocked the signal */
        sigaction(stop_signals[i], &act, NULL);
    }
    sigaction(SIGPIPE, &ignore, NULL);
}

void stop_reset_signals(void)
{
    sigset_t none;

    for (int number = 1; number < NSIG; number++)
        signal(number, SIG_DFL);
    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, NULL);
}

/* Counts pending signals too: while there is something to read, a wait returns without
 * delivering signals, so that under load no stop would ever arrive. */
bool stop_requested(void)
{
    sigset_t set;

    if (!requested && sigpending(&set) == 0) {
        for (size_t i = 0; i < ARRAY_LEN(stop_signals); i++) {
            if (sigismember(&set, stop_signals[i]) == 1)
                requested = 1;
        }
    }
    return requested != 0;
}

bool stop_wait(int fd, int timeout_ms)
{
    const struct timespec timeout = {timeout_ms / 1000, timeout_ms % 1000 * 1000000L};
    struct pollfd p = {fd, POLLIN, 0};

    return !requested && ppoll(&p, 1, timeout_ms < 0 ? NULL : &timeout, &while_waiting) > 0;
}

bool stop_wait_exclusive(int fd, int timeout_ms)
{
    static int set = -1;
    struct epoll_event event = {.events = EPOLLIN | EPOLLEXCLUSIVE};

    if (set < 0) {
        set = epoll_create1(EPOLL_CLOEXEC);
        epoll_ctl(set, EPOLL_CTL_ADD, fd, &event);
    }
    return !requested && epoll_pwait(set, &event, 1, timeout_ms, &while_waiting) > 0;
}
