/* Serves requests from a FastCGI socket.
 *
 * After an outage many requests arrive at once. COMMIT is most of a request's cost, and several
 * requests can share one. So before the first request is stored, those that are already waiting
 * are gathered into a batch with it. A request that has not arrived completely, or that is for
 * another site, is served after the batch. If the batch turns slow, assistants.h takes over. */
#include "assistants.h"
#include "common/clock.h"
#include "common/log.h"
#include "common/stop.h"
#include "exchange.h"
#include "http/http.h"

#include <fastcgi.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/select.h>
#include <sys/socket.h>
#include <sys/un.h>

/* Gathering may leave an accepted request over, which is served before the handler's after and
 * idle. Under load that can repeat for ever, so after this long one request is served without
 * gathering. */
enum { CHAIN_MS = 100 };

enum {
    BODIES_MAX = 1 << 20, /* bytes of all bodies, after which no more requests are taken */
    GATHER_MS = 500,      /* the same in time, because taking one may call a provider's API */
    LINGER_FRACTION = 4,  /* linger for this fraction of the last batch's duration */
    LINGER_MAX_US = 5000,
};

/* Senders that wait for their responses send their next requests at nearly the same time. The first
 * of those would be stored alone while the others wait a whole round trip. So a process that has
 * just responded to a batch lingers briefly for the others. */
static struct {
    int expected;      /* the size of the largest recent batch */
    int64_t stored_at; /* clock_us after the last batch */
    int64_t linger_us;
} pace;

/* Notes that a batch of count requests, whose storing began at began_us, has its responses. */
static void note_batch(int count, int64_t began_us)
{
    pace.expected = count >= pace.expected ? count : pace.expected - 1;
    pace.stored_at = clock_us();
    pace.linger_us = (pace.stored_at - began_us) / LINGER_FRACTION;
    if (pace.linger_us > LINGER_MAX_US)
        pace.linger_us = LINGER_MAX_US;
}

/* Returns whether the whole request has arrived: the body's last record is an empty one. */
static bool is_whole(int fd)
{
    static unsigned char seen[HTTP_JOIN_MAX];
    ssize_t got = recv(fd, seen, sizeof(seen), MSG_PEEK | MSG_DONTWAIT);
    size_t end = got < 0 ? 0 : (size_t)got, content;

    for (size_t at = 0; at + FCGI_HEADER_LEN <= end;
         at += FCGI_HEADER_LEN + content + seen[at + 6]) {
        content = (size_t)seen[at + 4] << 8 | seen[at + 5];
        if (seen[at + 1] == FCGI_STDIN && content == 0)
            return true;
    }
    return false;
}

/* Uses select, because the timeout of poll is in whole milliseconds. */
static bool becomes_readable(int fd, int64_t until_us)
{
    const int64_t left_us = until_us - clock_us();
    struct timeval wait = {0, left_us > 0 ? left_us : 0};
    fd_set set;

    if (fd >= FD_SETSIZE)
        return false;
    FD_ZERO(&set);
    FD_SET((unsigned)fd, &set); /* musl's macro mixes it with unsigned values */
    return select(fd + 1, &set, NULL, NULL, &wait) > 0;
}

/* Accepts the next connection; NULL: none came in time. *whole: see is_whole.
 * This must not block, because the batch would then wait for another request. systemd makes the
 * shared socket blocking whenever it starts a responder, so the mode is set again each time. */
static struct exchange *accept_next(int64_t until_us, bool *whole)
{
    int fd = -1, on = 1;

    if (becomes_readable(0, until_us) && ioctl(0, FIONBIO, &on) == 0)
        fd = accept(0, NULL, NULL);
    if (fd < 0)
        return NULL;
    *whole = is_whole(fd) || (becomes_readable(fd, until_us) && is_whole(fd));
    return exchange_new(fd);
}

/* Gathering bypasses libfcgi's accept, and only libfcgi checks who may connect. */
static bool can_gather(void)
{
    return getenv("FCGI_WEB_SERVER_ADDRS") == NULL;
}

/* Adds waiting requests to `all`, which holds count requests, and returns the new count. A request
 * that has nothing to store gets its response at once. *next: an accepted request that must be
 * served after the batch; NULL: none. */
static int gather(const struct http_handler *handler, struct exchange **all, int count,
                  struct exchange **next)
{
    const int64_t deadline = clock_ms() + GATHER_MS;
    size_t bodies = all[0]->body_read;
    int64_t until_us = pace.stored_at + pace.linger_us;
    struct exchange *x;
    int failed;
    bool whole;

    *next = NULL;
    if (!can_gather())
        return count;
    while (count < HTTP_BATCH_MAX && bodies < BODIES_MAX && clock_left(deadline) > 0 &&
           handler->has_room(handler->self)) {
        x = accept_next(count < pace.expected ? until_us : 0, &whole);
        if (x == NULL)
            break;
        if (whole && !exchange_begin(x, &failed))
            continue;
        if (!whole || !handler->joins(handler->self, &x->request)) {
            *next = x;
            break;
        }
        exchange_log(x);
        x->taken = handler->take(handler->self, &x->request, &x->reply);
        bodies += x->body_read;
        if (x->taken != NULL)
            all[count++] = x;
        else
            exchange_end(x);
    }
    return count;
}

/* Responds to the requests that are stored. Moves the others to the front, and returns their
 * count. */
static int respond_to_stored(const struct http_handler *handler, struct exchange **all, int count)
{
    int left = 0;

    for (int i = 0; i < count; i++) {
        exchange_log(all[i]);
        if (handler->finish(handler->self, all[i]->taken, false))
            exchange_end(all[i]);
        else
            all[left++] = all[i];
    }
    return left;
}

/* Stores the taken requests, and responds to each. Those that a batch leaves out come last. next is
 * as for gather; returns it if it is still to be served. */
static struct exchange *store_all(const struct http_handler *handler, struct exchange **all,
                                  int count, struct exchange *next)
{
    void *taken[HTTP_BATCH_MAX];
    int64_t began = clock_us();

    for (int i = 0; i < count; i++)
        taken[i] = all[i]->taken;
    exchange_log(all[0]);
    if (count == 1 && next == NULL) { /* no other request waits, however long this one takes */
        handler->store(handler->self, taken, count);
        exchange_finish(all[0], handler);
    } else {
        assistants_begin(handler, next);
        handler->store(handler->self, taken, count);
        assistants_finish(all, respond_to_stored(handler, all, count));
        next = assistants_end();
    }
    note_batch(count, began);
    return next;
}

/* Serves a request and, with gathers, those that are waiting behind it. Returns an accepted request
 * that must be served next; NULL: none. */
static struct exchange *serve(const struct http_handler *handler, struct exchange *first,
                              bool gathers)
{
    struct exchange *all[HTTP_BATCH_MAX] = {first}, *next = NULL;

    exchange_log(first);
    first->taken = handler->take(handler->self, &first->request, &first->reply);
    if (first->taken != NULL) {
        int count = gathers && !stop_requested() ? gather(handler, all, 1, &next) : 1;

        next = store_all(handler, all, count, next);
    } else {
        exchange_end(first);
    }
    exchange_log(NULL);
    if (next == NULL)
        handler->after(handler->self);
    return next;
}

/* Returns whether the process is kept running while no request comes. mod_fcgid ends idle
 * processes; the path of mod_fcgid's sockets holds "fcgid". */
static bool is_supervised(void)
{
    struct sockaddr_un at;
    socklen_t len = sizeof(at) - 1;

    memset(&at, 0, sizeof(at));
    return getsockname(0, (struct sockaddr *)&at, &len) != 0 || at.sun_family != AF_UNIX ||
           strstr(at.sun_path, "fcgid") == NULL;
}

/* Does the work between requests, and waits. Returns whether to accept a connection now. */
static bool await_connection(const struct http_handler *handler, bool supervised)
{
    int defer_ms = 0;

    if (!stop_wait_exclusive(0, handler->idle(handler->self, supervised)))
        return false;
    if (handler->defer_ms != NULL && can_gather())
        defer_ms = handler->defer_ms(handler->self);
    if (defer_ms > 0)
        (void)stop_wait(-1, defer_ms);
    return defer_ms == 0;
}

int http_serve_fcgi(const struct http_handler *handler)
{
    struct exchange *x, *next = NULL;
    bool supervised = is_supervised(), gathers;
    int64_t gather_until = 0;
    int failed = 0;

    if (!exchange_listen()) {
        log_say("the FastCGI socket on fd 0 cannot be used");
        return status_exit(ST_IO);
    }
    while (next != NULL || (!stop_requested() && failed == 0)) {
        if (next == NULL && !await_connection(handler, supervised))
            continue;
        if (next == NULL)
            gather_until = clock_ms() + CHAIN_MS;
        gathers = next == NULL || clock_ms() < gather_until;
        x = next != NULL ? next : exchange_new(-1);
        next = x->begun || exchange_begin(x, &failed) ? serve(handler, x, gathers) : NULL;
    }
    if (failed != 0)
        log_say("accept on the FastCGI socket failed (%d)", failed);
    return status_exit(failed == 0 ? ST_OK : ST_IO);
}
