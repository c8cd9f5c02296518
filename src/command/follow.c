#include "follow.h"

#include "common/clock.h"

#include <poll.h>
#include <signal.h>
#include <unistd.h>

/* A pause is at least PAUSE_FACTOR times as long as the poll before it, to limit the load. */
enum { PAUSE_MIN_MS = 500, PAUSE_MAX_MS = 5000, PAUSE_FACTOR = 4 };

/* There is no work to finish, and neither a full pipe nor a hung database may delay the exit. */
static void on_stop(int sig UNUSED)
{
    _exit(0);
}

void follow_prepare(const struct command *c)
{
    signal(SIGINT, on_stop);
    signal(SIGTERM, on_stop);
    db_set_prepare(c->db, false);
}

/* Waits until the next poll. Returns false as soon as standard output has no reader. */
static bool pause_after(int64_t poll_ms)
{
    struct pollfd out = {.fd = STDOUT_FILENO};
    int64_t ms = PAUSE_MIN_MS + PAUSE_FACTOR * poll_ms;

    return poll(&out, 1, ms < PAUSE_MAX_MS ? (int)ms : PAUSE_MAX_MS) <= 0;
}

static bool is_outage(enum status status)
{
    return status == ST_DB_DOWN || status == ST_DB_LOST || status == ST_DB_TIMEOUT ||
           status == ST_DB_RETRY;
}

enum status follow(const struct command *c, enum status (*poll_once)(void *self), void *self)
{
    bool down = false;

    cmd_warn("waiting for events; press Ctrl-C to stop");
    for (int64_t took = 0; pause_after(took);) {
        bool last = c->until != 0 && clock_wall() > c->until;
        int64_t began = clock_ms();
        enum status status = poll_once(self);

        took = clock_ms() - began;
        if (status == ST_OK ? last : !is_outage(status))
            return status;
        if (status != ST_OK && !down)
            cmd_warn("database unavailable, retrying: %s", db_error(c->db));
        if (status == ST_OK && down)
            cmd_warn("reconnected to the database");
        down = status != ST_OK;
    }
    return ST_OK;
}
