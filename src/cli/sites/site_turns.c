/* Schedules the sites' turns. The site that has been due longest goes first.
 *
 * The pool holds the running turns and decides whether another may start. A turn occupies one of
 * the jobs only while it makes progress, so a hung or slow site delays no other. The number of
 * processes and of connections is still bounded. */
#include "cli/cmd.h"
#include "common/clock.h"
#include "common/digest.h"
#include "common/log.h"
#include "common/stop.h"
#include "postgres/queue.h"
#include "site_list.h"
#include "site_output.h"
#include "site_process.h"
#include "site_wake.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <unistd.h>

#define SITE_POOL_MAX 300 /* their pipes fit into the usual limit of 1024 descriptors */

struct site_pool {
    int jobs, spare;
    int count;
    int signal_fd;
    int64_t recent_ms[8][SITE_CONNECTED + 1]; /* lasted_ms of the last turns that were served */
    unsigned served;
    struct site_process of[SITE_POOL_MAX];
};

enum {
    SLICE_MS = 500,    /* how long a turn may work before it yields to a waiting site */
    STALL_MS = 100,    /* a turn that takes longer to connect or yield frees its job */
    SLOW_MS = 1000,    /* the same limit for a connected turn that has found no work */
    SAMPLES_MIN = 3,   /* one slow site says nothing about its server */
    RETRYING_MAX = 32, /* turns of failed sites, which occupy no job until they find work */
};

/* Returns false, with errno, on failure. Blocks SIGCHLD. */
static bool site_pool_init(struct site_pool *pool, const struct site_plan *plan)
{
    static int standard[STDERR_FILENO + 1]; /* static, or gcc 14's analyzer reports a leak */
    sigset_t set;

    for (int fd = 0; fd <= STDERR_FILENO; fd++) { /* no pipe may get these numbers */
        standard[fd] = fcntl(fd, F_GETFD) < 0 ? open("/dev/null", O_RDWR) : fd;
        if (standard[fd] < 0)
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

static void site_pool_release(struct site_pool *pool)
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

/* Returns after how many milliseconds in a phase a turn counts as slow. The limit grows with the
 * quickest recent turn: if all sites are slow, their server is busy, and more concurrent turns
 * would only time out. */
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

/* Returns whether a turn may start. retry: for a site whose previous turn failed. */
static bool site_pool_has_room(const struct site_pool *pool, bool retry)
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

/* Returns when a turn must yield to a waiting site: at once if it is only polling, else SLICE_MS
 * after its start. */
static int64_t yields_at(const struct site_process *p)
{
    return p->phase == SITE_LINGERING ? 0 : p->started + SLICE_MS;
}

/* Stops one turn that is idle or has used up its time slice, so that a waiting site can start. */
static void site_pool_make_room(struct site_pool *pool)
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

/* Relays output for at most ms or until fd (-1: none) is readable, and kills the processes that are
 * overdue. */
static void site_pool_wait(struct site_pool *pool, int fd, int ms)
{
    struct pollfd fds[SITE_POOL_MAX * SITE_PIPES + 2];
    struct signalfd_siginfo info;
    int count = pool->count * SITE_PIPES;

    for (int i = 0; i < count; i++)
        fds[i] = (struct pollfd){pool->of[i / SITE_PIPES].pipes[i % SITE_PIPES], POLLIN, 0};
    fds[count] = (struct pollfd){pool->signal_fd, POLLIN, 0};
    fds[count + 1] = (struct pollfd){fd, POLLIN, 0};
    if (poll(fds, (nfds_t)count + 2, ms) < 0)
        return;
    if (fds[count].revents != 0)
        while (read(pool->signal_fd, &info, sizeof(info)) > 0)
            continue;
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

/* Removes a process that has ended, and copies it to *ended. Returns false if there is none. A
 * site's user can suspend its process, which would then never end. */
static bool site_pool_reap(struct site_pool *pool, struct site_process *ended)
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

enum {
    SCAN_MS = 2000,
    WAIT_MS = 250,    /* between two checks for a stop signal */
    CROWDED_MS = 25,  /* between two checks for room */
    PER_SITE_MS = 60, /* added to the idle interval per site, to keep the total load constant */
    IDLE_MIN_MS = 2000,
    IDLE_MAX_MS = 60000,
    RETRY_FIRST_MS = 1000,
    RETRY_MAX_MS = 5000,    /* or the idle interval */
    DENIED_FIRST_MS = 4000, /* after a rejected login: hosts ban clients that retry often */
    DENIED_MAX_MS = 60000,
    SHUTDOWN_MS = 5000, /* for the last turns of all sites */
    SHUTDOWN_TURN_MS = 5000,
};

struct turns {
    struct site_plan plan;
    struct site_list *list;
    struct site_pool pool;
    char directory[PATH_MAX]; /* absolute: children leave the working directory */
    struct site_wake wake;
    bool last;
    bool scan_failed;
    int64_t next_scan;
};

static int idle_interval(const struct turns *t)
{
    int64_t ms = (int64_t)t->list->count * PER_SITE_MS;

    return ms < IDLE_MIN_MS ? IDLE_MIN_MS : ms > IDLE_MAX_MS ? IDLE_MAX_MS : (int)ms;
}

static int64_t retry_delay(const struct turns *t, const struct site_entry *site)
{
    int earlier_failures = site->schedule->failures - 1;
    int max_ms = idle_interval(t) > RETRY_MAX_MS ? idle_interval(t) : RETRY_MAX_MS;

    return site->result.status == ST_DB_DENIED
               ? backoff_ms(DENIED_FIRST_MS, DENIED_MAX_MS, earlier_failures)
               : backoff_ms(RETRY_FIRST_MS, max_ms, earlier_failures);
}

/* Returns the delay until an idle site's next turn. It grows with the time since the site last had
 * work. The first delay is jittered, so that sites that started together are not always polled
 * together. */
static int64_t idle_delay(const struct site_entry *site)
{
    int64_t worked_at = site->schedule->worked_at, delay = site->result.next_ms;

    if (worked_at != 0 && clock_ms() - worked_at < delay)
        delay = clock_ms() - worked_at;
    else if (site->turns == 1 && delay > 0)
        delay = (int64_t)(digest_quick(site->file) % (uint64_t)delay);
    return delay > QUEUE_POLL_MS ? delay : QUEUE_POLL_MS;
}

static void note_health(struct site_entry *site)
{
    struct site_schedule *s = site->schedule;

    if (site->result.status == ST_OK && s->failures > 0) {
        s->logged_until = 0;
        site_log(site, LOG_NOTICE, "the site is working again");
    }
    s->failures = site->result.status == ST_OK ? 0 : s->failures + 1;
}

static void end_turn(const struct turns *t, struct site_entry *site, struct site_result result)
{
    struct site_schedule *s = site->schedule;

    site->result = result;
    site->turns++;
    s->running = false;
    if (!t->plan.repeat) {
        site->finished = result.status != ST_OK || !result.more;
        s->due = site->finished ? INT64_MAX : clock_ms();
        return;
    }
    site_output_free(site->output);
    site->output = NULL;
    note_health(site);
    if (result.worked)
        s->worked_at = clock_ms();
    if (result.status != ST_OK)
        s->due = clock_ms() + retry_delay(t, site);
    else
        s->due = clock_ms() + (result.more ? 0 : idle_delay(site));
    site_wake_watch(&t->wake, site, idle_interval(t));
}

static void start_turn(struct turns *t, struct site_entry *site)
{
    char path[PATH_MAX + NAME_MAX + 1], error[128];
    const struct site_turn turn = {path, site->turns, idle_interval(t), t->last,
                                   site_wake_socket(&t->wake, site)};
    struct site_process *p = &t->pool.of[t->pool.count];

    snprintf(path, sizeof(path), "%s/%s", t->directory, site->file);
    *p = (struct site_process){.site = site, .retry = site->schedule->failures > 0};
    site->schedule->changed = false;
    site->schedule->running = site_process_start(p, &t->plan, &turn);
    if (site->schedule->running) {
        t->pool.count++;
        return;
    }
    snprintf(error, sizeof(error), "cannot start a process: %s", strerror(errno));
    site_log(site, LOG_ERR, error);
    end_turn(t, site, (struct site_result){.status = ST_IO});
}

/* Finds the site that is due first among the healthy ones (next[0]) and among the failed ones
 * (next[1]). */
static void find_next(const struct site_list *list, struct site_entry *next[2])
{
    next[0] = next[1] = NULL;
    for (int i = 0; i < list->count; i++) {
        const struct site_schedule *s = list->of[i]->schedule;
        struct site_entry **best = &next[s->failures > 0];

        if (!s->running && !s->removed && s->due != INT64_MAX &&
            (*best == NULL || s->due < (*best)->schedule->due))
            *best = list->of[i];
    }
}

/* Starts the site's turn if it can. Returns the milliseconds until it is worth trying again. */
static int offer_turn(struct turns *t, struct site_entry *site, bool retry)
{
    int left = site == NULL ? WAIT_MS : clock_left(site->schedule->due);

    if (left > 0)
        return left < WAIT_MS ? left : WAIT_MS;
    if (site_pool_has_room(&t->pool, retry)) {
        start_turn(t, site);
        return 0;
    }
    if (!retry)
        site_pool_make_room(&t->pool);
    return CROWDED_MS;
}

static void wait_for_turns(struct turns *t, int ms)
{
    struct site_process ended;

    site_pool_wait(&t->pool, t->wake.set, ms);
    site_wake_collect(&t->wake, t->list);
    while (site_pool_reap(&t->pool, &ended))
        end_turn(t, ended.site, ended.result);
}

/* Rescans the directory. Changed sites become due at once, and turns that use an outdated file are
 * stopped, except those with work, which watch the file themselves. */
static void scan(struct turns *t)
{
    bool failed = !site_list_scan(t->list, t->directory);

    if (failed && !t->scan_failed)
        log_say("%s cannot be read: %s", t->directory, strerror(errno));
    t->scan_failed = failed;
    t->next_scan = clock_ms() + SCAN_MS;
    for (int i = 0; i < t->list->count; i++) {
        struct site_schedule *s = t->list->of[i]->schedule;

        if (s->changed && (s->due == 0 || s->due > clock_ms()))
            s->due = clock_ms();
    }
    for (struct site_process *p = t->pool.of; p < t->pool.of + t->pool.count; p++) {
        if (p->site->schedule->removed || (p->site->schedule->changed && !can_yield(p)))
            site_process_stop(p);
    }
}

static void run_turns(struct turns *t)
{
    struct site_entry *next[2];

    while (!stop_requested() && clock_left(t->plan.until_ms) > 0) {
        int ms, retry_ms;

        if (t->plan.repeat && clock_left(t->next_scan) == 0)
            scan(t);
        find_next(t->list, next);
        if (!t->plan.repeat && next[0] == NULL && t->pool.count == 0)
            return;
        ms = offer_turn(t, next[0], false);
        retry_ms = offer_turn(t, next[1], true);
        wait_for_turns(t, ms < retry_ms ? ms : retry_ms);
    }
}

/* Waits for the running turns. It stops them only in a daemon or after a stop signal: the children
 * watch until_ms themselves. */
static void finish_turns(struct turns *t)
{
    while (t->pool.count > 0) {
        for (int i = 0; i < t->pool.count && !t->last && (t->plan.repeat || stop_requested()); i++)
            site_process_stop(&t->pool.of[i]);
        wait_for_turns(t, WAIT_MS);
    }
}

/* Lets each working site record that this process has exited. Heartbeats expire in any case. */
static void run_last_turns(struct turns *t)
{
    int64_t until = clock_ms() + SHUTDOWN_MS;

    t->last = true;
    t->plan.start_ms = SHUTDOWN_TURN_MS;
    for (int i = 0; i < t->list->count && clock_left(until) > 0; i++) {
        struct site_entry *site = t->list->of[i];

        if (site->turns == 0 || site->schedule->failures > 0 || site->schedule->removed)
            continue;
        while (t->pool.count > 0 && !site_pool_has_room(&t->pool, false))
            wait_for_turns(t, CROWDED_MS);
        start_turn(t, site);
    }
    finish_turns(t);
}

/* With a time limit, the first site is chosen at random. Otherwise the same sites would be left out
 * of each run. */
static void order_first_turns(const struct turns *t)
{
    int count = t->list->count;
    int first = t->plan.until_ms == INT64_MAX || count == 0 ? 0 : (int)(clock_us() % count);
    int64_t now = clock_ms();

    for (int i = 0; i < count; i++)
        t->list->of[(first + i) % count]->schedule->due = now - count + i;
}

static bool make_absolute(const char *path, char out[PATH_MAX])
{
    char here[PATH_MAX] = "";
    int len = (int)strlen(path);

    while (len > 1 && path[len - 1] == '/')
        len--;
    if (path[0] != '/' && getcwd(here, sizeof(here)) == NULL)
        return false;
    errno = ENAMETOOLONG;
    return snprintf(out, PATH_MAX, "%s%s%.*s", here, here[0] != '\0' ? "/" : "", len, path) <
           PATH_MAX;
}

#define NO_SITES "%s has no sites: add a file NAME.conf"

enum status sites_run(const struct site_plan *plan, struct site_list *list)
{
    struct turns t = {.plan = *plan, .list = list, .next_scan = clock_ms() + SCAN_MS};

    if (!make_absolute(plan->directory, t.directory) || !site_list_scan(list, t.directory))
        return cmd_fail(ST_CONF, "%s cannot be read: %s", plan->directory, strerror(errno));
    if (list->count == 0 && !plan->repeat)
        return cmd_fail(ST_CONF, NO_SITES, plan->directory);
    if (list->count == 0)
        cmd_warn(NO_SITES, plan->directory);
    if (!site_pool_init(&t.pool, plan))
        return cmd_fail(ST_IO, "cannot start processes: %s", strerror(errno));
    fflush(stdout);
    stop_install();
    site_process_prepare();
    t.wake =
        plan->repeat ? site_wake_init(SITE_POOL_MAX * SITE_PIPES) : (struct site_wake){.set = -1};
    order_first_turns(&t);
    run_turns(&t);
    finish_turns(&t);
    if (plan->repeat)
        run_last_turns(&t);
    site_wake_release(&t.wake);
    site_pool_release(&t.pool);
    return ST_OK;
}
