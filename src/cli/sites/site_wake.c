#include "site_wake.h"

#include "common/clock.h"
#include "postgres/queue.h"
#include "postgres/wake.h"
#include "site_list.h"

#include <sys/epoll.h>
#include <sys/resource.h>
#include <unistd.h>

enum { FILES_MAX = 65536, OTHER_FILES = 32, COLLECT_MAX = 64 };

static struct rlimit given_limit; /* zero: not changed */

struct site_wake site_wake_init(int reserved)
{
    struct rlimit limit;

    if (getrlimit(RLIMIT_NOFILE, &limit) != 0)
        return (struct site_wake){.set = -1};
    if (limit.rlim_cur < FILES_MAX) {
        given_limit = limit;
        limit.rlim_cur = limit.rlim_max < FILES_MAX ? limit.rlim_max : FILES_MAX;
        if (setrlimit(RLIMIT_NOFILE, &limit) != 0)
            limit = given_limit;
    }
    if (limit.rlim_cur > FILES_MAX)
        limit.rlim_cur = FILES_MAX;
    return (struct site_wake){.set = epoll_create1(EPOLL_CLOEXEC),
                              .fd_end = (int)limit.rlim_cur - reserved - OTHER_FILES};
}

void site_wake_release(struct site_wake *wake)
{
    if (wake->set >= 0)
        close(wake->set);
    wake->set = -1;
}

void site_wake_restore_limit(void)
{
    if (given_limit.rlim_max != 0)
        setrlimit(RLIMIT_NOFILE, &given_limit);
}

static void close_socket(struct site_schedule *s)
{
    if (s->wake_fd >= 0)
        close(s->wake_fd);
    s->wake_fd = -1;
}

int site_wake_socket(const struct site_wake *wake, struct site_entry *site)
{
    struct site_schedule *s = site->schedule;

    if (wake->set >= 0 && s->wake_fd < 0)
        s->wake_fd = wake_open();
    if (s->wake_fd >= wake->fd_end)
        close_socket(s);
    return s->wake_fd;
}

/* A turn costs a process and a connection. So each wake-up in a row that finds no work doubles the
 * pause before the next, until the site is served no more often than by polling. */
static int next_pause(const struct site_entry *site, int idle_ms)
{
    int pause = site->schedule->wake_pause_ms;

    if (site->result.worked || !site->schedule->woken)
        return 0;
    pause = pause == 0 ? QUEUE_POLL_MS : 2 * pause;
    return pause < idle_ms ? pause : idle_ms;
}

void site_wake_watch(const struct site_wake *wake, struct site_entry *site, int idle_ms)
{
    struct site_schedule *s = site->schedule;
    struct epoll_event event = {.events = EPOLLIN | EPOLLONESHOT, .data.fd = s->wake_fd};

    s->wake_pause_ms = next_pause(site, idle_ms);
    s->ended_at = clock_ms();
    s->woken = false;
    if (site->result.moved && s->failures == 0) /* the next turn makes a new socket listen */
        s->due = s->ended_at + QUEUE_POLL_MS;
    if (site->result.moved || site->result.skipped)
        close_socket(s);
    if (s->wake_fd >= 0 && epoll_ctl(wake->set, EPOLL_CTL_MOD, s->wake_fd, &event) != 0)
        epoll_ctl(wake->set, EPOLL_CTL_ADD, s->wake_fd, &event);
}

/* A running turn takes the wake-up itself, and a site that has failed keeps its backoff. */
static void bring_forward(struct site_schedule *s)
{
    int64_t due = s->ended_at + s->wake_pause_ms;

    if (s->running || s->failures > 0)
        return;
    if (due < clock_ms())
        due = clock_ms();
    if (due < s->due)
        s->due = due;
    s->woken = true;
}

void site_wake_collect(const struct site_wake *wake, const struct site_list *list)
{
    struct epoll_event events[COLLECT_MAX];
    int count = wake->set < 0 ? 0 : epoll_wait(wake->set, events, COLLECT_MAX, 0);

    for (int n = 0; n < count; n++) {
        for (int i = 0; i < list->count; i++) {
            if (list->of[i]->schedule->wake_fd == events[n].data.fd)
                bring_forward(list->of[i]->schedule);
        }
    }
}
