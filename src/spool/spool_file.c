/* Writes, reads and moves spool files, within the quotas. */
#include "spool/spool.h"

#include "common/clock.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

enum { RECOUNT_SECONDS = 5, LOCK_MS = 250 };

/* The file "usage" saves listing the spool for each delivery. It expires, so a crash or a manual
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

static int open_cache(const struct spool *s)
{
    int fd = openat(s->fd, "usage", O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);

    if (fd >= 0) /* behind a stopped process, exceeding the quota beats losing the event */
        (void)!spool_lock(fd, LOCK_MS);
    return fd;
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
    (void)!pwrite(fd, cache, sizeof(*cache), 0);
    return true;
}

/* Checks the quotas and, unless name is NULL, moves that file from tmp/ to new/ under one lock. */
static bool admit(struct spool *s, const char *name, size_t bytes)
{
    struct usage_cache cache;
    int fd = open_cache(s);
    bool good;

    if (fd < 0)
        return spool_fail(s, errno, "cannot write to the directory");
    good = load_cache(s, fd, &cache) && spool_fits(s, &cache.usage, bytes);
    if (good && name != NULL) {
        cache.usage.files++;
        cache.usage.bytes += (int64_t)bytes;
        (void)!pwrite(fd, &cache, sizeof(cache), 0);
        good = renameat(s->dirs[SPOOL_TMP], name, s->dirs[SPOOL_NEW], name) == 0 ||
               spool_fail(s, errno, "cannot rename a file");
    }
    close(fd);
    return good;
}

bool spool_has_room(struct spool *s, size_t bytes)
{
    return admit(s, NULL, bytes);
}

void spool_forget_usage(const struct spool *s)
{
    int fd = open_cache(s);

    if (fd >= 0) {
        (void)!ftruncate(fd, 0);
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
    uint64_t unique = (uint64_t)getpid(); /* suffices where getrandom fails */
    char name[48];
    bool written;
    int fd;

    (void)!getrandom(&unique, sizeof(unique), GRND_NONBLOCK);
    snprintf(name, sizeof(name), "%016" PRId64 ".%016" PRIx64, arrived_us, unique);
    fd = openat(s->dirs[SPOOL_TMP], name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd < 0)
        return spool_fail(s, errno, "cannot create a file");
    written = write_flushed(s, fd, content);
    close(fd);
    if (!written || !admit(s, name, content->len)) {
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
    int fd =
        openat(s->dirs[entry->dir], entry->name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    enum status status = ST_REFUSED;
    struct stat st;

    if (fd < 0)
        return errno == ELOOP || errno == EACCES || errno == ENXIO ? ST_REFUSED : ST_IO;
    if (fstat(fd, &st) != 0)
        status = ST_IO;
    else if (S_ISREG(st.st_mode) && st.st_uid == geteuid() && st.st_size <= SPOOL_FILE_MAX)
        status = read_all(fd, (size_t)st.st_size, content);
    close(fd);
    return status;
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
