#include "sites/pool.h"

#include "common/clock.h"
#include "common/shared_map.h"

#include <poll.h>
#include <signal.h>
#include <stdatomic.h>
#include <sys/stat.h>
#include <unistd.h>

enum {
    MEMBERS = 512,
    SEVERAL = 1,         /* in member.serves: more than one site */
    STALL_MAX_MS = 60000 /* an older stall is that of a killed process whose pid was reused */
};

/* See pool_defer_ms. */
enum { BATCHING_PROCESSES = 2, QUICK_MS = 20, SEPARATE_WORK_MS = 1000 };

/* The layouts of these two structs are the format of the shared map "pool", which processes of
 * different releases may use at the same time. */
struct member {
    _Atomic pid_t pid;       /* 0: free */
    _Atomic uint64_t pool;   /* identifies the listening socket; 0: plain CGI */
    _Atomic uint64_t serves; /* its only site, SEVERAL, or 0 before the first */
    _Atomic uint64_t stalled_on;
    _Atomic int64_t stalled_at;     /* 0: not stalled */
    _Atomic int64_t quick_batch_at; /* when it began a batch that it expects to be quick; 0: none */
    _Atomic int64_t separate_work_at;
};

struct board {
    _Atomic int64_t marks[POOL_MARKS];
    struct member members[MEMBERS];
};

static struct member *self; /* NULL: not listed */
static uint64_t own_pool;
static int64_t batch_began; /* 0: this process is between batches */
static bool last_batch_was_quick;

static struct board *board(void)
{
    static struct board *mapped, fallback;

    if (mapped == NULL)
        mapped = shared_map("pool", sizeof(*mapped));
    if (mapped == NULL)
        mapped = &fallback;
    return mapped;
}

int64_t pool_now(void)
{
    return clock_wall_us() / 1000;
}

bool pool_is_recent(int64_t time, int ms)
{
    int64_t now = pool_now();

    return time <= now && time > now - ms;
}

static bool is_alive(pid_t pid)
{
    return pid > 0 && kill(pid, 0) == 0;
}

/* Takes the first place that is free or whose process has ended. */
static void enlist(void)
{
    struct member *members = board()->members;

    if (self != NULL)
        return;
    for (struct member *m = members; m < members + MEMBERS; m++) {
        pid_t pid = m->pid;

        if ((pid != getpid() && is_alive(pid)) ||
            !atomic_compare_exchange_strong(&m->pid, &pid, getpid()))
            continue;
        m->stalled_at = 0;
        m->serves = 0;
        m->pool = own_pool;
        self = m;
        return;
    }
}

void pool_join(void)
{
    struct stat st;

    if (fstat(0, &st) == 0)
        own_pool = st.st_ino;
    self = NULL; /* after a fork, that place is the parent's */
    enlist();
}

void pool_serve(uint64_t site)
{
    if (self != NULL && self->serves != site && self->serves != SEVERAL)
        self->serves = self->serves == 0 ? site : SEVERAL;
}

bool pool_is_shared(void)
{
    const struct member *members;

    if (own_pool == 0 || self == NULL)
        return false;
    members = board()->members;
    for (const struct member *m = members;
         self->serves != SEVERAL && m < members + MEMBERS && m->pid != 0; m++) {
        uint64_t site = m->serves;

        if (m->pool == own_pool && site != 0 && is_alive(m->pid))
            pool_serve(site);
    }
    return self->serves == SEVERAL;
}

bool pool_has_queue(void)
{
    struct pollfd listener = {0, POLLIN, 0};

    return poll(&listener, 1, 0) > 0;
}

void pool_expect_batch(void)
{
    if (self != NULL && last_batch_was_quick)
        self->quick_batch_at = pool_now();
}

void pool_begin_batch(void)
{
    pool_end_batch();
    pool_expect_batch();
    batch_began = pool_now();
}

void pool_end_batch(void)
{
    if (batch_began != 0)
        last_batch_was_quick = pool_is_recent(batch_began, QUICK_MS);
    batch_began = 0;
    if (self != NULL)
        self->quick_batch_at = 0;
}

void pool_note_separate_work(void)
{
    if (self != NULL)
        self->separate_work_at = pool_now();
}

/* If every idle process accepted at once, a burst would be split into batches of one or two, which
 * cost PostgreSQL twice as much for each event. So the others wait while two processes are in quick
 * batches: one can then read requests while the other commits.
 *
 * A batch counts for only QUICK_MS, so a process that is slow, hung or killed delays nobody for
 * longer. Work that gains nothing from a batch needs all processes, so nobody waits while the pool
 * has had any within SEPARATE_WORK_MS. */
int pool_defer_ms(void)
{
    const struct member *members = board()->members;
    const int64_t now = pool_now();
    int64_t oldest = now;
    int batching = 0;

    for (const struct member *m = members; m < members + MEMBERS && m->pid != 0; m++) {
        const int64_t began = m->quick_batch_at;

        if (m->pool != own_pool)
            continue;
        if (pool_is_recent(m->separate_work_at, SEPARATE_WORK_MS))
            return 0;
        if (!pool_is_recent(began, QUICK_MS))
            continue;
        batching++;
        if (began < oldest)
            oldest = began;
    }
    return batching >= BATCHING_PROCESSES ? QUICK_MS - (int)(now - oldest) : 0;
}

void pool_stall(uint64_t circuit)
{
    enlist();
    if (self == NULL)
        return;
    self->stalled_on = circuit;
    self->stalled_at = pool_now();
}

void pool_resume(void)
{
    if (self != NULL)
        self->stalled_at = 0;
}

static bool is_ahead(const struct member *m, int64_t since)
{
    int64_t own = self != NULL ? self->stalled_at : 0;

    return own == 0 || since < own || (since == own && m < self);
}

struct pool_survey pool_survey(uint64_t circuit)
{
    const struct member *members = board()->members;
    struct pool_survey found = {.processes = 1};

    for (const struct member *m = members; m < members + MEMBERS && m->pid != 0; m++) {
        int64_t since = m->stalled_at;

        if (m == self || m->pool != own_pool || !is_alive(m->pid))
            continue;
        found.processes++;
        if (!pool_is_recent(since, STALL_MAX_MS))
            continue;
        if (is_ahead(m, since)) {
            found.ahead++;
            found.same_circuit += m->stalled_on == circuit;
        } else {
            found.behind++;
        }
    }
    return found;
}

void pool_mark(enum pool_mark mark)
{
    board()->marks[mark] = pool_now();
}

void pool_unmark(enum pool_mark mark)
{
    board()->marks[mark] = 0;
}

bool pool_marked_within(enum pool_mark mark, int ms)
{
    return pool_is_recent(board()->marks[mark], ms);
}

bool pool_claim(enum pool_mark mark, int ms)
{
    int64_t last = board()->marks[mark];

    return !pool_is_recent(last, ms) &&
           atomic_compare_exchange_strong(&board()->marks[mark], &last, pool_now());
}
