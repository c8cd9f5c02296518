#define _GNU_SOURCE /* dup3, recvmmsg */
#include "postgres/wake.h"

#include "common/clock.h"
#include "db_session.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

enum {
    SCAN_MS = 100, /* how long a sender skips the slots that it found empty; less than a poll */
    TAKE_AT_ONCE = 64,
    TAKE_ROUNDS = 16,  /* a flood must not keep the caller reading */
    COST_WORK_MS = 20, /* between two claims in a steady stream of wake-ups with work */
    COST_IDLE_MS = 50, /* the same without work */
    BURST_MS = 250,
};

static const struct {
    int flag;
    const char *name;
} queues[SESSION_QUEUES] = {{WAKE_WORKERS, "receipts"}, {WAKE_DISPATCHERS, "messages"}};

struct address {
    struct sockaddr_un un;
    socklen_t len;
};

/* The name is "hookonce-INBOX-QUEUE-SLOT"; the slot is its last character. */
static struct address address_of(const struct db *db, const char *queue, int slot)
{
    struct address a = {.un.sun_family = AF_UNIX};
    int len = snprintf(a.un.sun_path + 1, sizeof(a.un.sun_path) - 1,
                       "hookonce-%016" PRIx64 "-%.16s-%d", db->gate.inbox, queue, slot);

    a.len = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + 1 + (size_t)len);
    return a;
}

int wake_open(void)
{
    return socket(AF_UNIX, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
}

/* Sending */

/* Sends to each slot that may have a listener. The socket is not kept: unread datagrams count
 * against their sender's buffer, so one stopped daemon would block the wake-ups of all others. */
static void wake_queue(const struct db *db, const char *queue, struct wake_slots *slots)
{
    int fd;

    if (clock_left(slots->scan_at) == 0)
        *slots = (struct wake_slots){.scan_at = clock_ms() + SCAN_MS};
    fd = slots->empty == (1U << WAKE_SLOTS) - 1 ? -1 : wake_open();
    if (fd < 0)
        return;
    for (int slot = 0; slot < WAKE_SLOTS; slot++) {
        struct address to;

        if ((slots->empty & 1U << slot) != 0)
            continue;
        to = address_of(db, queue, slot);
        if (sendto(fd, "", 0, MSG_NOSIGNAL, (struct sockaddr *)&to.un, to.len) < 0 &&
            errno != EAGAIN)
            slots->empty |= 1U << slot;
    }
    close(fd);
}

void wake_send(struct db *db, int whom)
{
    if (db->wake.holds_workers) {
        db->wake.put_off |= whom & WAKE_WORKERS;
        whom &= ~WAKE_WORKERS;
    }
    for (size_t i = 0; db->gate.inbox != 0 && i < ARRAY_LEN(queues); i++) {
        if ((whom & queues[i].flag) != 0)
            wake_queue(db, queues[i].name, &db->wake.slots[i]);
    }
}

void wake_hold_workers(struct db *db, bool held)
{
    int put_off = db->wake.put_off;

    db->wake.holds_workers = held;
    db->wake.put_off = 0;
    wake_send(db, put_off);
}

/* Listening */

/* If all slots are taken, the socket stays unbound until the next call. */
static void bind_free_slot(int fd, const struct db *db, const char *queue)
{
    for (int slot = 0; slot < WAKE_SLOTS; slot++) {
        const struct address a = address_of(db, queue, slot);

        /* EINVAL: another process has just bound the shared socket */
        if (bind(fd, (const struct sockaddr *)&a.un, a.len) == 0 || errno != EADDRINUSE)
            return;
    }
}

/* GCC's analyzer takes a new socket for unchecked, even after the check. */
#pragma GCC diagnostic push
#if __GNUC__ >= 13
#pragma GCC diagnostic ignored "-Wanalyzer-fd-use-without-check"
#endif
static bool replace_socket(int fd)
{
    int fresh = wake_open();
    bool replaced;

    if (fresh < 0)
        return false;
    replaced = dup3(fresh, fd, O_CLOEXEC) >= 0;
    close(fresh);
    return replaced;
}
#pragma GCC diagnostic pop

bool wake_listen(int fd, const struct db *db, const char *queue)
{
    const struct address wanted = address_of(db, queue, 0);
    struct address bound = {.len = sizeof(bound.un)};
    bool has_name;

    if (fd < 0 || db->gate.inbox == 0 ||
        getsockname(fd, (struct sockaddr *)&bound.un, &bound.len) != 0)
        return false;
    if (bound.len == wanted.len && memcmp(&bound.un, &wanted.un, wanted.len - 1) == 0)
        return false;
    has_name = bound.len > offsetof(struct sockaddr_un, sun_path);
    if (has_name && !replace_socket(fd))
        return false;
    bind_free_slot(fd, db, queue);
    return has_name;
}

bool wake_pending(int fd)
{
    struct pollfd p = {fd, POLLIN, 0};

    return fd >= 0 && poll(&p, 1, 0) > 0;
}

bool wake_take(int fd)
{
    struct mmsghdr discarded[TAKE_AT_ONCE] = {0};
    int count = TAKE_AT_ONCE;
    bool taken = false;

    for (int round = 0; fd >= 0 && count == TAKE_AT_ONCE && round < TAKE_ROUNDS; round++) {
        count = recvmmsg(fd, discarded, TAKE_AT_ONCE, MSG_DONTWAIT, NULL);
        taken = taken || count > 0;
    }
    return taken;
}

static int64_t share_of(const struct wake_pace *pace, int ms)
{
    return (int64_t)ms * (pace->processes > 1 ? pace->processes : 1);
}

void wake_pace_count(struct wake_pace *pace, bool found_work)
{
    if (pace->full_at < clock_ms())
        pace->full_at = clock_ms();
    pace->full_at += share_of(pace, found_work ? COST_WORK_MS : COST_IDLE_MS);
}

int wake_pace_pause(const struct wake_pace *pace)
{
    return clock_left(pace->full_at - share_of(pace, BURST_MS));
}
