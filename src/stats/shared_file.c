#include "shared_file.h"

#include "common/clock.h"
#include "common/digest.h"

#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

enum { LOCK_TRY_MS = 5 };

/* A web server and a command may reach a file by different paths. Only its directory is resolved,
 * so that the result is the same while the file is missing. */
static uint64_t digest_path(const char *path)
{
    const char *slash = strrchr(path, '/'), *name = slash != NULL ? slash + 1 : path;
    char directory[PATH_MAX], real[PATH_MAX];

    snprintf(directory, sizeof(directory), "%.*s.", (int)(name - path), path);
    return digest_quick(realpath(directory, real) != NULL ? real : directory) * 31 +
           digest_quick(name);
}

bool shared_file_name(const char *kind, const char *conf_path, const char *salt,
                      char path[RUNTIME_DIR_MAX])
{
    size_t len;

    if (!runtime_dir_make(path))
        return false;
    len = strlen(path);
    snprintf(path + len, RUNTIME_DIR_MAX - len, "/%s-%016" PRIx64, kind,
             digest_path(conf_path) * 31 + digest_quick(salt));
    return true;
}

int shared_file_open(const char *path, bool create, enum lock_tries tries)
{
    int fd =
        open(path, O_RDWR | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK | (create ? O_CREAT : 0), 0600);

    for (int i = 0; fd >= 0 && i < (int)tries; i++) {
        if (flock(fd, LOCK_EX | LOCK_NB) == 0)
            return fd;
        clock_jitter(0, LOCK_TRY_MS, INT64_MAX);
    }
    if (fd >= 0)
        close(fd);
    return -1;
}

bool shared_file_read(int fd, void *to, size_t len)
{
    return read(fd, to, len) == (ssize_t)len;
}

bool shared_file_write(int fd, const void *from, size_t len)
{
    return len == 0 || write(fd, from, len) == (ssize_t)len;
}
