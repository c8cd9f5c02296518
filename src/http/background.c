#define _GNU_SOURCE /* pipe2 */
#include "background.h"

#include "common/detach.h"
#include "common/log.h"
#include "common/runtime_dir.h"
#include "common/stop.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/wait.h>
#include <unistd.h>

enum { WORKING_SLOTS = 3, WAITING_SLOT = WORKING_SLOTS, POLL_MS = 20 };
enum { SLOT_BUSY = -1, SLOT_ERROR = -2 };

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

/* Waits for a working slot, which is held until the process exits. */
static bool await_slot(uint64_t queue)
{
    static int held;

    while (!stop_requested()) {
        for (int slot = 0; slot < WORKING_SLOTS; slot++) {
            held = lock_slot(queue, slot);
            if (held != SLOT_BUSY)
                return held >= 0;
        }
        (void)!stop_wait(-1, POLL_MS);
    }
    return false;
}

/* The parent stays for callers that wait for the program. It exits without cleanup, because the
 * database session now belongs to the child. fd reaches its end when the child exits. */
static _Noreturn void follow_child(pid_t child, int fd)
{
    int code = 0;

    detach_streams();
    while (!stop_requested()) {
        if (stop_wait(fd, -1)) {
            waitpid(child, &code, 0);
            break;
        }
    }
    _exit(code != 0);
}

/* Returns true in the child, which inherits the lock; false when there is no child. */
static bool become_child(int lock)
{
    static int ends[2]; /* the child keeps its end until it exits */
    pid_t child;

    if (pipe2(ends, O_CLOEXEC) != 0)
        return false;
    child = fork();
    if (child != 0)
        close(ends[1]);
    if (child > 0) {
        close(lock);
        follow_child(child, ends[0]);
    }
    close(ends[0]);
    return child == 0 && setsid() >= 0;
}

bool background_enter(uint64_t queue)
{
    int waiting = lock_slot(queue, WAITING_SLOT);
    bool works;

    if (waiting == SLOT_ERROR)
        log_say("no background process: cannot lock a file in TMPDIR, /var/tmp or /tmp");
    else if (waiting >= 0 && !become_child(waiting))
        log_say("no background process: %s", strerror(errno));
    detach_streams();
    if (waiting < 0)
        return waiting == SLOT_ERROR;
    works = await_slot(queue);
    flock(waiting, LOCK_UN); /* the parent may not have closed its copy yet */
    close(waiting);
    return works;
}
