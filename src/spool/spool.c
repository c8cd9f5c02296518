/* Opens and lists the spool's directories. */
#include "spool/spool.h"

#include "common/audience.h"
#include "common/clock.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/magic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <time.h>
#include <unistd.h>

enum { OPEN_DIR = O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC };

bool spool_fail(struct spool *s, int number, const char *what)
{
    s->error_number = number;
    snprintf(s->error, sizeof(s->error), "%s%s%s", what, number != 0 ? ": " : "",
             number != 0 ? strerror(number) : "");
    return false;
}

/* Makes a new directory's own entry durable. */
static bool flush_parent(struct spool *s, int fd)
{
    int parent = openat(fd, "..", OPEN_DIR);
    bool flushed =
        (parent >= 0 && fsync(parent) == 0) || spool_fail(s, errno, "cannot flush a new directory");

    if (parent >= 0)
        close(parent);
    return flushed;
}

static bool open_dir(struct spool *s, int at, const char *name, bool create, int *fd)
{
    *fd = openat(at, name, OPEN_DIR);
    if (*fd < 0 && errno == ENOENT) {
        if (!create)
            return true;
        if (mkdirat(at, name, 0700) != 0 && errno != EEXIST)
            return spool_fail(s, errno, "cannot create the directory");
        *fd = openat(at, name, OPEN_DIR);
        if (*fd >= 0)
            return flush_parent(s, *fd);
    }
    if (*fd < 0 && (errno == ENOTDIR || errno == ELOOP))
        return spool_fail(s, 0, "not a directory (symbolic links are not followed)");
    return *fd >= 0 || spool_fail(s, errno, "cannot open the directory");
}

static bool check_dir(struct spool *s, enum spool_access how)
{
    struct statfs fs;
    struct stat st;

    if (fstat(s->fd, &st) != 0 || fstatfs(s->fd, &fs) != 0)
        return spool_fail(s, errno, "cannot examine the directory");
    if (how != SPOOL_INSPECT && st.st_uid != geteuid())
        return spool_fail(s, 0, "owned by another user: run as its owner, or chown it");
    if ((st.st_mode & 077) != 0)
        return spool_fail(s, 0,
                          ADVICE("accessible to other users: chmod 700 it",
                                 "accessible to other users: set its mode to 700"));
    if (fs.f_type == TMPFS_MAGIC || (uint32_t)fs.f_type == RAMFS_MAGIC)
        return spool_fail(s, 0, "on tmpfs, which a reboot empties: choose a directory on disk");
    return true;
}

static const char exposed[] = "below the document root: move it where it cannot be downloaded";

bool spool_open(struct spool *s, const struct conf_spool *conf, enum spool_access how)
{
    static const char *const names[] = {
        [SPOOL_NEW] = "new", [SPOOL_RETRY] = "retry", [SPOOL_BAD] = "bad", [SPOOL_TMP] = "tmp"};
    bool good;

    *s = (struct spool){.conf = conf, .fd = -1, .dirs = {-1, -1, -1, -1}};
    good = open_dir(s, AT_FDCWD, conf->path, how == SPOOL_WRITE, &s->fd);
    if (s->fd < 0)
        return good;
    good = good && check_dir(s, how);
    for (int i = 0; good && i < SPOOL_DIRS; i++)
        good = open_dir(s, s->fd, names[i], how != SPOOL_INSPECT, &s->dirs[i]);
    return good;
}

void spool_close(struct spool *s)
{
    for (int i = 0; i < SPOOL_DIRS; i++) {
        if (s->dirs[i] >= 0)
            close(s->dirs[i]);
    }
    if (s->fd >= 0)
        close(s->fd);
}

bool spool_outside(struct spool *s, const char *document_root)
{
    char root[PATH_MAX], path[PATH_MAX];
    size_t len;

    if (document_root == NULL || realpath(document_root, root) == NULL ||
        realpath(s->conf->path, path) == NULL)
        return true;
    len = strlen(root);
    if (strncmp(path, root, len) == 0 && (path[len] == '/' || path[len] == '\0')) {
        spool_mark(s, SPOOL_EXPOSED);
        return spool_fail(s, 0, exposed);
    }
    spool_unmark(s, SPOOL_EXPOSED);
    return true;
}

bool spool_was_outside(struct spool *s)
{
    return spool_marker_age(s, SPOOL_EXPOSED) == INT64_MAX || spool_fail(s, 0, exposed);
}

bool spool_lock(int fd, int wait_ms)
{
    int64_t deadline = clock_ms() + wait_ms;

    while (flock(fd, LOCK_EX | LOCK_NB) != 0) {
        if (errno != EWOULDBLOCK)
            return true; /* a file system without locks: replaying twice beats never replaying */
        if (clock_left(deadline) == 0)
            return false;
        clock_jitter(1, 5, deadline);
    }
    return true;
}

/* The absolute value, so that nothing stays fresh after the clock was set back. */
static int64_t idle_ms(const struct stat *st)
{
    return llabs(clock_wall_us() / 1000 - (int64_t)st->st_mtim.tv_sec * 1000 -
                 st->st_mtim.tv_nsec / 1000000);
}

bool spool_scan(struct spool *s, enum spool_dir dir,
                void (*visit)(void *self, const struct spool_entry *entry), void *self)
{
    const struct dirent *found;
    struct stat st;
    DIR *stream;
    int fd, failure;

    if (s->dirs[dir] < 0)
        return true;
    fd = openat(s->dirs[dir], ".", OPEN_DIR);
    stream = fd < 0 ? NULL : fdopendir(fd);
    while (stream != NULL && (errno = 0, found = readdir(stream)) != NULL) {
        struct spool_entry entry = {.dir = dir};

        if (found->d_name[0] == '.' || fstatat(fd, found->d_name, &st, AT_SYMLINK_NOFOLLOW) != 0)
            continue;
        snprintf(entry.name, sizeof(entry.name), "%s", found->d_name);
        entry.bytes = st.st_size;
        entry.idle_ms = idle_ms(&st);
        visit(self, &entry);
    }
    failure = errno;
    if (stream != NULL)
        closedir(stream);
    else if (fd >= 0)
        close(fd);
    return failure == 0 || spool_fail(s, failure, "cannot list the directory");
}

static void count_entry(void *self, const struct spool_entry *entry)
{
    struct spool_usage *usage = self;
    int64_t arrived = strtoll(entry->name, NULL, 10);
    int64_t age = arrived > 0 ? (clock_wall_us() - arrived) / 1000000 : entry->idle_ms / 1000;

    if (entry->dir == SPOOL_BAD) {
        usage->bad++;
        usage->bad_bytes += entry->bytes;
        return;
    }
    usage->files++;
    usage->bytes += entry->bytes;
    usage->failing += entry->dir == SPOOL_RETRY;
    if (age > usage->oldest_seconds)
        usage->oldest_seconds = age;
}

bool spool_measure(struct spool *s, struct spool_usage *usage)
{
    *usage = (struct spool_usage){0};
    return spool_scan(s, SPOOL_NEW, count_entry, usage) &&
           spool_scan(s, SPOOL_RETRY, count_entry, usage) &&
           spool_scan(s, SPOOL_BAD, count_entry, usage);
}

void spool_mark(const struct spool *s, const char *marker)
{
    int fd = openat(s->fd, marker, O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);

    if (fd >= 0) {
        futimens(fd, NULL);
        close(fd);
    }
}

void spool_unmark(const struct spool *s, const char *marker)
{
    unlinkat(s->fd, marker, 0);
}

int64_t spool_marker_age(const struct spool *s, const char *marker)
{
    struct stat st;

    return fstatat(s->fd, marker, &st, AT_SYMLINK_NOFOLLOW) == 0 ? idle_ms(&st) : INT64_MAX;
}
