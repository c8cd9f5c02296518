#include "site_pool.h"

#include "common/clock.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <string.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <unistd.h>

enum {
    SLICE_MS = 500,    /* of work, before a turn must yield to a waiting site */
    STALL_MS = 100,    /* to connect or to yield, before a turn no longer occupies a job */
    SLOW_MS = 1000,    /* the same for a turn that is connected, at least */
    SAMPLES_MIN = 3,   /* one slow site says nothing about its server */
    RETRYING_MAX = 32, /* turns of failed sites, which occupy no job until they find work */
};

bool site_pool_init(struct site_pool *pool, const struct site_plan *plan)
{
    sigset_t set;

    for (int fd = 0; fd <= STDERR_FILENO; fd++) { /* no pipe may get these numbers */
        if (fcntl(fd, F_GETFD) < 0 && open("/dev/null", O_RDWR) != fd)
            return false;
    }
    signal(SIGCHLD, SIG_DFL);
    sigemptyset(&set);
    sigaddset(&set, SIGCHLD);
    sigprocmask(SIG_BLOCK, &set, NULL);
    pool->jobs = plan->jobs;
    pool->spare = plan->spare;
    pool->count = 0;
    pool->served = 0;
    pool->signal_fd = signalfd(-1, &set, SFD_NONBLOCK | SFD_CLOEXEC);
    return pool->signal_fd >= 0;
}

void site_pool_release(struct site_pool *pool)
{
    close(pool->signal_fd);
}

static bool can_yield(const struct site_process *p)
{
    return p->phase == SITE_WORKING || p->phase == SITE_LINGERING;
}

static bool is_retrying(const struct site_process *p)
{
    return p->retry && !can_yield(p);
}

/* If all sites are slow, their server is busy, and more turns at once would only time out. */
static int64_t slow_after(const struct site_pool *pool, enum site_phase phase)
{
    int64_t quickest = pool->served >= SAMPLES_MIN ? INT64_MAX : 0;

    for (unsigned i = 0; i < pool->served && i < ARRAY_LEN(pool->recent_ms); i++) {
        if (pool->recent_ms[i][phase] < quickest)
            quickest = pool->recent_ms[i][phase];
    }
    return (phase == SITE_STARTING ? STALL_MS : SLOW_MS) + 2 * quickest;
}

static bool occupies_job(const struct site_pool *pool, const struct site_process *p, int64_t now)
{
    if (p->stopped_at != 0)
        return now - p->stopped_at < STALL_MS;
    if (p->phase > SITE_CONNECTED)
        return can_yield(p);
    return !p->retry && now - p->phase_since < slow_after(pool, p->phase);
}

bool site_pool_has_room(const struct site_pool *pool, bool retry)
{
    int64_t now = clock_ms();
    int jobs = 0, connected = 0, retrying = 0;

    for (const struct site_process *p = pool->of; p < pool->of + pool->count; p++) {
        jobs += occupies_job(pool, p, now);
        connected += p->phase != SITE_STARTING && !is_retrying(p);
        retrying += is_retrying(p);
    }
    if (pool->count == SITE_POOL_MAX)
        return false;
    return retry ? retrying < RETRYING_MAX
                 : jobs < pool->jobs && connected < pool->jobs + pool->spare;
}

/* A lingering turn yields at once; a working one after its slice, however its phases alternate. */
static int64_t yields_at(const struct site_process *p)
{
    return p->phase == SITE_LINGERING ? 0 : p->started + SLICE_MS;
}

void site_pool_make_room(struct site_pool *pool)
{
    struct site_process *first = NULL;
    int64_t now = clock_ms();

    for (struct site_process *p = pool->of; p < pool->of + pool->count; p++) {
        if (p->stopped_at != 0 && occupies_job(pool, p, now))
            return;
        if (p->stopped_at == 0 && can_yield(p) &&
            (first == NULL || yields_at(p) < yields_at(first)))
            first = p;
    }
    if (first != NULL && yields_at(first) <= now)
        site_process_stop(first);
}

void site_pool_wait(struct site_pool *pool, int ms)
{
    struct pollfd fds[SITE_POOL_MAX * SITE_PIPES + 1];
    struct signalfd_siginfo info;
    int count = pool->count * SITE_PIPES;

    for (int i = 0; i < count; i++)
        fds[i] = (struct pollfd){pool->of[i / SITE_PIPES].pipes[i % SITE_PIPES], POLLIN, 0};
    fds[count] = (struct pollfd){pool->signal_fd, POLLIN, 0};
    if (poll(fds, (nfds_t)count + 1, ms) < 0)
        return;
    if (fds[count].revents != 0)
        (void)!read(pool->signal_fd, &info, sizeof(info));
    for (int i = 0; i < count; i++) {
        if (fds[i].revents != 0)
            site_process_read(&pool->of[i / SITE_PIPES], i % SITE_PIPES);
    }
    for (int i = 0; i < pool->count; i++) {
        if (clock_left(pool->of[i].kill_at) == 0)
            site_process_kill(&pool->of[i]);
    }
}

static void note_duration(struct site_pool *pool, const struct site_process *p)
{
    enum status status = p->result.status;

    if (p->phase == SITE_DONE && p->lasted_ms[SITE_CONNECTED] > 0 && !status_of_database(status) &&
        status != ST_CHECK_UNKNOWN)
        memcpy(pool->recent_ms[pool->served++ % ARRAY_LEN(pool->recent_ms)], p->lasted_ms,
               sizeof(pool->recent_ms[0]));
}

/* A site's user can suspend its process, which would then never end. */
bool site_pool_reap(struct site_pool *pool, struct site_process *ended)
{
    pid_t pid;
    int code;

    while ((pid = waitpid(-1, &code, WNOHANG | WUNTRACED)) > 0) {
        struct site_process *p = pool->of;

        while (p < pool->of + pool->count && p->pid != pid)
            p++;
        if (p == pool->of + pool->count)
            continue;
        if (WIFSTOPPED(code)) {
            site_process_kill(p);
            continue;
        }
        site_process_ended(p, code);
        note_duration(pool, p);
        *ended = *p;
        *p = pool->of[--pool->count];
        return true;
    }
    return false;
}
