/* The spool directory: opening and listing it, its markers and quotas, and its files. */
#include "spool/spool.h"

#include "common/audience.h"
#include "common/clock.h"
#include "common/fd.h"
#include "common/random.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <libgen.h>
#include <limits.h>
#include <linux/magic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/vfs.h>
#include <unistd.h>

enum { OPEN_DIR = O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC };
enum { RECOUNT_SECONDS = 5, LOCK_MS = 250 };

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
    SCOPED_FD parent = openat(fd, "..", OPEN_DIR);

    return (parent >= 0 && fsync(parent) == 0) ||
           spool_fail(s, errno, "cannot flush a new directory");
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

static bool is_in_memory(const struct statfs *fs)
{
    return fs->f_type == TMPFS_MAGIC || (uint32_t)fs->f_type == RAMFS_MAGIC;
}

bool spool_may_create(const char *path)
{
    char parent[PATH_MAX];
    struct statfs fs;
    struct stat st;

    snprintf(parent, sizeof(parent), "%s", path);

    const char *name = dirname(parent);

    return stat(name, &st) == 0 && st.st_uid == geteuid() && statfs(name, &fs) == 0 &&
           !is_in_memory(&fs);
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
    if (is_in_memory(&fs))
        return spool_fail(s, 0, "on tmpfs, which a reboot empties: choose a directory on disk");
    return true;
}

bool spool_in_use(const struct conf *conf)
{
    return conf_has_spool(conf) ||
           (conf->spool.path != NULL && access(conf->spool.path, F_OK) == 0);
}

bool spool_has_marker(const struct conf_spool *conf, const char *marker)
{
    char path[PATH_MAX];

    return conf->path != NULL &&
           snprintf(path, sizeof(path), "%s/%s", conf->path, marker) < PATH_MAX &&
           access(path, F_OK) == 0;
}

static const char exposed[] = "below the document root: move it where it cannot be downloaded";

bool spool_open(struct spool *s, const struct conf_spool *conf, enum spool_access how)
{
    static const char *const names[] = {
        [SPOOL_NEW] = "new", [SPOOL_RETRY] = "retry", [SPOOL_BAD] = "bad", [SPOOL_TMP] = "tmp"};

    *s = (struct spool){.conf = conf, .fd = -1, .dirs = {-1, -1, -1, -1}};
    if (!open_dir(s, AT_FDCWD, conf->path, how == SPOOL_WRITE, &s->fd))
        return false;
    if (s->fd < 0)
        return true;
    if (!check_dir(s, how))
        return false;
    for (int i = 0; i < SPOOL_DIRS; i++) {
        if (!open_dir(s, s->fd, names[i], how != SPOOL_INSPECT, &s->dirs[i]))
            return false;
    }
    return true;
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
            return true; /* the file system has no locks; a file replayed twice does no harm */
        if (clock_left(deadline) == 0)
            return false;
        clock_jitter(1, 5, deadline);
    }
    return true;
}

/* Returns the time since a file's last modification. Takes the absolute value, so that no file
 * looks new for long after the clock was set back. */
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
    SCOPED_FD fd = openat(s->fd, marker, O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);

    if (fd >= 0)
        futimens(fd, NULL);
}

void spool_mark_with(const struct spool *s, const char *marker, const char *text)
{
    SCOPED_FD fd =
        openat(s->fd, marker, O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW | O_CLOEXEC, 0600);

    if (fd >= 0)
        dprintf(fd, "%s", text);
}

void spool_marker_text(const struct spool *s, const char *marker, char *out, size_t room)
{
    SCOPED_FD fd = openat(s->fd, marker, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
    ssize_t len = fd >= 0 ? read(fd, out, room - 1) : 0;

    out[len > 0 ? len : 0] = '\0';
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

/* The file "usage" saves listing the spool for each request. It expires, so a crash or a manual
 * change leaves it wrong only briefly. */
struct usage_cache {
    int64_t counted; /* clock_wall */
    struct spool_usage usage;
};

bool spool_fits(struct spool *s, const struct spool_usage *usage, size_t bytes)
{
    struct statvfs fs;

    if ((uint64_t)(usage->files + usage->bad) >= s->conf->max_files)
        return spool_fail(s, 0, "full: spool_max_files is reached");
    if ((uint64_t)(usage->bytes + usage->bad_bytes) + bytes > s->conf->max_size)
        return spool_fail(s, 0, "full: spool_max_size is reached");
    if (s->fd >= 0 && fstatvfs(s->fd, &fs) == 0 &&
        (uint64_t)fs.f_bavail * fs.f_frsize < s->conf->min_free + bytes)
        return spool_fail(s, 0, "full: free disk space is below spool_min_free");
    return true;
}

/* Opens and locks the cache. If a stopped process holds the lock, goes on without it: exceeding the
 * quota is better than losing an event. */
static int open_cache(const struct spool *s)
{
    int fd = openat(s->fd, "usage", O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);

    if (fd >= 0)
        spool_lock(fd, LOCK_MS);
    return fd;
}

/* A cache that cannot be written is removed, so that the next process counts again. */
static void save_cache(const struct spool *s, int fd, const struct usage_cache *cache)
{
    if (pwrite(fd, cache, sizeof(*cache), 0) != (ssize_t)sizeof(*cache))
        unlinkat(s->fd, "usage", 0);
}

static bool load_cache(struct spool *s, int fd, struct usage_cache *cache)
{
    int64_t now = clock_wall();

    if (pread(fd, cache, sizeof(*cache), 0) == (ssize_t)sizeof(*cache) && cache->counted <= now &&
        cache->counted > now - RECOUNT_SECONDS)
        return true;
    cache->counted = now;
    if (!spool_measure(s, &cache->usage))
        return false;
    save_cache(s, fd, cache);
    return true;
}

static bool enter_locked(struct spool *s, int cache_fd, const char *name, size_t bytes)
{
    struct usage_cache cache;

    if (!load_cache(s, cache_fd, &cache) || !spool_fits(s, &cache.usage, bytes))
        return false;
    s->waiting = cache.usage.files - cache.usage.failing;
    if (name == NULL)
        return true;
    cache.usage.files++;
    cache.usage.bytes += (int64_t)bytes;
    save_cache(s, cache_fd, &cache);
    return renameat(s->dirs[SPOOL_TMP], name, s->dirs[SPOOL_NEW], name) == 0 ||
           spool_fail(s, errno, "cannot rename a file");
}

/* Checks the quotas and, unless name is NULL, moves that file from tmp/ to new/. Both happen under
 * one lock, so that concurrent writers cannot exceed the quotas. */
static bool enter_within_quotas(struct spool *s, const char *name, size_t bytes)
{
    int fd = open_cache(s);
    bool good;

    if (fd < 0)
        return spool_fail(s, errno, "cannot write to the directory");
    good = enter_locked(s, fd, name, bytes);
    close(fd);
    return good;
}

bool spool_has_room(struct spool *s, size_t bytes)
{
    return enter_within_quotas(s, NULL, bytes);
}

void spool_forget_usage(const struct spool *s)
{
    int fd = open_cache(s);

    if (fd >= 0) {
        if (ftruncate(fd, 0) != 0)
            unlinkat(s->fd, "usage", 0);
        close(fd);
    }
}

/* A failed fsync is final: the kernel may have dropped the pages, and a second one would pass. */
static bool write_flushed(struct spool *s, int fd, const struct buf *content)
{
    for (size_t done = 0; done < content->len;) {
        ssize_t wrote = write(fd, content->data + done, content->len - done);

        if (wrote <= 0)
            return spool_fail(s, errno, "cannot write a file");
        done += (size_t)wrote;
    }
    return fsync(fd) == 0 || spool_fail(s, errno, "cannot flush a file");
}

bool spool_write(struct spool *s, int64_t arrived_us, const struct buf *content)
{
    char name[48];
    bool written;
    int fd;

    snprintf(name, sizeof(name), "%016" PRId64 ".%016" PRIx64, arrived_us, random_bits());
    fd = openat(s->dirs[SPOOL_TMP], name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd < 0)
        return spool_fail(s, errno, "cannot create a file");
    written = write_flushed(s, fd, content);
    close(fd);
    if (!written || !enter_within_quotas(s, name, content->len)) {
        unlinkat(s->dirs[SPOOL_TMP], name, 0);
        return false;
    }
    return fsync(s->dirs[SPOOL_NEW]) == 0 || spool_fail(s, errno, "cannot flush the directory");
}

static enum status read_all(int fd, size_t left, struct buf *content)
{
    while (left > 0) {
        char *to = buf_space(content, left);
        ssize_t got;

        if (to == NULL)
            return ST_NOMEM;
        got = read(fd, to, left);
        if (got <= 0)
            return ST_IO;
        buf_grew(content, (size_t)got);
        left -= (size_t)got;
    }
    return ST_OK;
}

enum status spool_read(struct spool *s, const struct spool_entry *entry, struct buf *content)
{
    SCOPED_FD fd =
        openat(s->dirs[entry->dir], entry->name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    struct stat st;

    if (fd < 0)
        return errno == ELOOP || errno == EACCES || errno == ENXIO ? ST_REFUSED : ST_IO;
    if (fstat(fd, &st) != 0)
        return ST_IO;
    if (S_ISREG(st.st_mode) && st.st_uid == geteuid() && st.st_size <= SPOOL_FILE_MAX)
        return read_all(fd, (size_t)st.st_size, content);
    return ST_REFUSED;
}

bool spool_move(struct spool *s, const struct spool_entry *entry, enum spool_dir to)
{
    utimensat(s->dirs[entry->dir], entry->name, NULL, AT_SYMLINK_NOFOLLOW);
    return (renameat(s->dirs[entry->dir], entry->name, s->dirs[to], entry->name) == 0 &&
            fsync(s->dirs[to]) == 0) ||
           spool_fail(s, errno, "cannot move a file");
}

bool spool_remove(struct spool *s, const struct spool_entry *entry)
{
    return unlinkat(s->dirs[entry->dir], entry->name, 0) == 0 ||
           spool_fail(s, errno, "cannot remove a file");
}
