/* After an outage all deliveries come at once. COMMIT is most of a delivery's cost, and several
 * deliveries can share one COMMIT. So the requests that already wait are read before the first
 * request is stored. A request that has not arrived to the last
 * byte, or has another configuration, is served alone afterwards. */
#include "gather.h"

#include "common/clock.h"

#include <fastcgi.h>
#include <stdlib.h>
#include <sys/select.h>
#include <sys/socket.h>

enum {
    PEEK_MAX = 1 << 16,   /* bytes of a request that can be taken along */
    BODIES_MAX = 1 << 20, /* bytes of all bodies, after which no more requests are taken */
    LINGER_FRACTION = 4,  /* of the time that the last batch took */
    LINGER_MAX_US = 5000,
};

/* Senders that wait for their response come back together. The first of them would be stored alone
 * while the others wait a whole round trip, so a process that has just responded lingers for them.
 */
static struct {
    int expected;      /* the size of the largest recent batch */
    int64_t stored_at; /* clock_us after the last batch */
    int64_t linger_us;
} pace;

void gather_note(int count, int64_t began_us)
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
    static unsigned char seen[PEEK_MAX];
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

/* select, because poll has only milliseconds. */
static bool becomes_readable(int fd, int64_t until_us)
{
    struct timeval wait = {0, until_us - clock_us()};
    fd_set set;

    if (wait.tv_usec <= 0 || fd >= FD_SETSIZE)
        return false;
    FD_ZERO(&set);
    FD_SET(fd, &set);
    return select(fd + 1, &set, NULL, NULL, &wait) > 0;
}

/* Accepts the next connection; NULL: none came in time. *whole: see is_whole. */
static struct exchange *accept_next(int64_t until_us, bool *whole)
{
    int fd = accept(0, NULL, NULL);

    if (fd < 0 && becomes_readable(0, until_us))
        fd = accept(0, NULL, NULL);
    if (fd < 0)
        return NULL;
    *whole = is_whole(fd) || (becomes_readable(fd, until_us) && is_whole(fd));
    return exchange_new(fd);
}

int gather(const struct http_handler *handler, struct exchange **all, int count,
           struct exchange **next)
{
    size_t bodies = all[0]->body_read;
    int64_t until_us = pace.stored_at + pace.linger_us;
    struct exchange *x;
    int failed;
    bool whole;

    *next = NULL;
    if (getenv("FCGI_WEB_SERVER_ADDRS") != NULL) /* only libfcgi checks who may connect */
        return count;
    while (count < HTTP_BATCH_MAX && bodies < BODIES_MAX && handler->has_room(handler->self)) {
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
