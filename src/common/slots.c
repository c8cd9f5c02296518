#include "common/slots.h"

#include "common/runtime_dir.h"
#include "common/stop.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

enum { WORKING_SLOTS = 3, WAITING_SLOT = WORKING_SLOTS, OVERTIME_SLOT, POLL_MS = 20 };

/* Returns the descriptor that holds the slot's lock, SLOT_BUSY or SLOT_ERROR. */
static int lock_slot(uint64_t queue, int slot)
{
    char path[RUNTIME_DIR_MAX];
    int fd, failure;

    if (!runtime_dir_make(path))
        return SLOT_ERROR;
    snprintf(path + strlen(path), sizeof(path) - strlen(path), "/drain-%016" PRIx64 ".%d", queue,
             slot);
    fd = open(path, O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
    if (fd < 0)
        return SLOT_ERROR;
    if (flock(fd, LOCK_EX | LOCK_NB) == 0)
        return fd;
    failure = errno == EWOULDBLOCK ? SLOT_BUSY : SLOT_ERROR;
    close(fd);
    return failure;
}

int slot_take_waiting(uint64_t queue)
{
    return lock_slot(queue, WAITING_SLOT);
}

int slot_take_overtime(uint64_t queue)
{
    return lock_slot(queue, OVERTIME_SLOT);
}

int slot_await_working(uint64_t queue, int waiting)
{
    int held = SLOT_BUSY;

    while (held == SLOT_BUSY && !stop_requested()) {
        for (int slot = 0; held == SLOT_BUSY && slot < WORKING_SLOTS; slot++)
            held = lock_slot(queue, slot);
        if (held == SLOT_BUSY)
            stop_wait(-1, POLL_MS);
    }
    slot_release(waiting);
    return held;
}

void slot_release(int slot)
{
    if (slot < 0)
        return;
    flock(slot, LOCK_UN);
    close(slot);
}
