#include "common/stop.h"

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

/* Counts pending signals too: while there is something to read, epoll_pwait returns without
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

/* Returns an epoll set of one descriptor, or of none (fd < 0). Exclusive: when several processes
 * wait on a listening socket, a connection wakes one process, and not all. */
static int watch(int fd)
{
    static int set = -1, watched = -1;
    struct epoll_event event = {.events = EPOLLIN | EPOLLEXCLUSIVE};

    if (set < 0)
        set = epoll_create1(EPOLL_CLOEXEC);
    if (fd == watched)
        return set;
    if (watched >= 0)
        epoll_ctl(set, EPOLL_CTL_DEL, watched, NULL);
    watched = fd < 0 || epoll_ctl(set, EPOLL_CTL_ADD, fd, &event) != 0 ? -1 : fd;
    return set;
}

bool stop_wait(int fd, int timeout_ms)
{
    struct epoll_event event;

    if (requested)
        return false;
    return epoll_pwait(watch(fd), &event, 1, timeout_ms, &while_waiting) > 0;
}
