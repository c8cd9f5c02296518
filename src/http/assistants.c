#include "assistants.h"

#include "common/clock.h"

#include <errno.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

enum { PATIENCE_MS = 250 }; /* from the start of a batch until its leftovers get assistants */

/* Which process serves which request. Once there are assistants, this is in shared memory. */
struct claims {
    _Atomic int count; /* the leftovers are claimed in their order */
    _Atomic bool served[HTTP_BATCH_MAX];
    _Atomic bool next; /* an assistant has begun to read that request */
};

static struct backlog {
    const struct http_handler *handler;
    int64_t patient_until; /* clock_ms */

    struct exchange *next;
    bool next_offered, leftovers_offered; /* to assistants */

    struct exchange *left[HTTP_BATCH_MAX]; /* NULL where this process has responded */
    int count;
    struct claims own, *claims;

    pid_t assistants[HTTP_BATCH_MAX];
    int assistant_count;
    bool is_assistant;
} backlog;

/* Runs work in a new process, which never returns to the caller. Returns whether it was started. */
static bool start_assistant(void (*work)(void))
{
    const struct http_handler *handler = backlog.handler;
    pid_t pid;

    exchange_share();
    pid = fork();
    if (pid == 0) {
        backlog.is_assistant = true;
        exchange_log(NULL);
        handler->assistants->begin(handler->self);
        work();
        handler->assistants->end(handler->self);
        _exit(0);
    }
    if (pid > 0)
        backlog.assistants[backlog.assistant_count++] = pid;
    return pid > 0;
}

/* An assistant that the database refuses claims nothing, so no request fails through it. A request
 * names its database only once it is read; until then, the batch's is the best guess. */
static void assist_with_next(void)
{
    const struct http_handler *handler = backlog.handler;
    struct exchange *x = backlog.next;
    int failed;

    if (!handler->assistants->connect(handler->self, x->begun ? &x->request : NULL))
        return;
    backlog.claims->next = true;
    if (!x->begun && !exchange_begin(x, &failed))
        return;
    exchange_log(x);
    x->taken = handler->take(handler->self, &x->request, &x->reply);
    exchange_finish(x, handler);
    handler->after(handler->self);
}

static void serve_leftover(int i)
{
    exchange_finish(backlog.left[i], backlog.handler);
    backlog.left[i] = NULL;
    backlog.claims->served[i] = true;
}

static void assist_with_leftovers(void)
{
    if (!backlog.handler->assistants->connect(backlog.handler->self, NULL))
        return;
    for (int i; (i = backlog.claims->count++) < backlog.count;)
        serve_leftover(i);
}

static bool share_claims(void)
{
    struct claims *shared;

    if (backlog.claims != &backlog.own)
        return true;
    shared = mmap(NULL, sizeof(*shared), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    if (shared == MAP_FAILED)
        return false;
    shared->count = backlog.own.count;
    backlog.claims = shared;
    return true;
}

static void offer_leftovers(void)
{
    int wanted = backlog.count - backlog.claims->count;
    int limit = backlog.handler->assistants->limit(backlog.handler->self);

    if (wanted <= 0 || backlog.leftovers_offered || !share_claims())
        return;
    backlog.leftovers_offered = true;
    for (int n = 0; n < wanted && n < limit && start_assistant(assist_with_leftovers); n++)
        continue;
}

/* Hands the waiting requests to assistants. It may be called in the middle of a database wait. */
static void hand_over(void)
{
    if (backlog.is_assistant)
        return;
    if (backlog.next != NULL && !backlog.next_offered && share_claims())
        backlog.next_offered = start_assistant(assist_with_next);
    offer_leftovers();
}

void assistants_begin(const struct http_handler *handler, struct exchange *next)
{
    backlog = (struct backlog){.handler = handler, .next = next, .claims = &backlog.own};
    backlog.patient_until = clock_ms() + PATIENCE_MS;
    http_on_stall(hand_over);
}

void assistants_finish(struct exchange *const *left, int count)
{
    for (backlog.count = 0; backlog.count < count; backlog.count++)
        backlog.left[backlog.count] = left[backlog.count];
    for (int i; (i = backlog.claims->count++) < backlog.count;) {
        if (clock_left(backlog.patient_until) == 0)
            hand_over();
        serve_leftover(i);
    }
}

struct exchange *assistants_end(void)
{
    http_on_stall(NULL);
    for (int n = 0; n < backlog.assistant_count; n++) {
        while (waitpid(backlog.assistants[n], NULL, 0) < 0 && errno == EINTR)
            continue;
    }
    for (int i = 0; i < backlog.count; i++) {
        struct exchange *x = backlog.left[i];

        if (x != NULL && backlog.claims->served[i]) {
            backlog.handler->assistants->drop(backlog.handler->self, x->taken);
            exchange_drop(x);
        } else if (x != NULL) { /* its assistant was killed; the key makes a second try safe */
            exchange_finish(x, backlog.handler);
        }
    }
    if (backlog.claims->next) {
        exchange_drop(backlog.next);
        backlog.next = NULL;
    }
    if (backlog.claims != &backlog.own)
        munmap(backlog.claims, sizeof(*backlog.claims));
    return backlog.next;
}
