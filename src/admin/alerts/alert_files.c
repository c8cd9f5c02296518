#include "alert_files.h"

#include "common/clock.h"
#include "common/digest.h"
#include "common/fd.h"
#include "common/runtime_dir.h"
#include "common/user.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

enum { READ_STEP = 16384, FILE_FLAGS = O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC };

/* Gives a file the group of another, the model, and its owner too if root created the file. Returns
 * whether the file then has the model's group. */
static bool copy_owner(int fd, const struct stat *model)
{
    struct stat st;

    if (fstat(fd, &st) != 0)
        return false;
    if (st.st_uid == 0 && model->st_uid != 0)
        return fchown(fd, model->st_uid, model->st_gid) == 0;
    return st.st_gid == model->st_gid || fchown(fd, (uid_t)-1, model->st_gid) == 0;
}

static int open_directory(const struct conf *conf)
{
    bool created = mkdir(conf->alerts.state, 0700) == 0;
    int dir = created || errno == EEXIST
                  ? open(conf->alerts.state, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
                  : -1;
    struct stat st;

    if (created && dir >= 0 && stat(conf->source, &st) == 0 && copy_owner(dir, &st) &&
        (st.st_mode & S_IRGRP) != 0)
        fchmod(dir, 0770);
    return dir;
}

/* The file gets the directory's permissions, whatever the umask. */
static int create_file(int dir, const char *name)
{
    int fd = openat(dir, name, O_RDWR | O_CREAT | O_EXCL | FILE_FLAGS, 0600);
    struct stat st;

    if (fd >= 0 && fstat(dir, &st) == 0 && copy_owner(fd, &st))
        fchmod(fd, st.st_mode & 0660);
    return fd;
}

/* Returns a descriptor for the file, or -1. Closes dir, which may be -1. */
static int open_or_create(int dir, const char *name, bool *created)
{
    int fd = dir < 0 ? -1 : create_file(dir, name);

    *created = fd >= 0;
    if (dir >= 0 && fd < 0 && errno == EEXIST)
        fd = openat(dir, name, O_RDWR | FILE_FLAGS);
    fd_release(&dir);
    return fd;
}

int alert_file_lock(const struct conf *conf, const char *name, int wait_ms)
{
    int64_t deadline = clock_ms() + wait_ms;
    bool created;
    int fd = open_or_create(open_directory(conf), name, &created);

    while (fd >= 0 && flock(fd, LOCK_EX | LOCK_NB) != 0) {
        if (errno != EWOULDBLOCK || clock_left(deadline) == 0) {
            fd_release(&fd);
            return -1;
        }
        clock_jitter(10, 30, deadline);
    }
    return fd;
}

bool alert_file_read(const struct conf *conf, const char *name, struct buf *out)
{
    char path[PATH_MAX], block[READ_STEP];
    ssize_t got = -1;
    SCOPED_FD fd = -1;

    snprintf(path, sizeof(path), "%s/%s", conf->alerts.state, name);
    fd = open(path, O_RDONLY | FILE_FLAGS);
    while (fd >= 0 && !buf_failed(out) && (got = read(fd, block, sizeof(block))) > 0)
        buf_add(out, block, (size_t)got);
    return got >= 0;
}

static bool write_all(int fd, const struct buf *text)
{
    for (size_t done = 0; done < text->len;) {
        ssize_t written = write(fd, text->data + done, text->len - done);

        if (written <= 0)
            return false;
        done += (size_t)written;
    }
    return fsync(fd) == 0;
}

bool alert_file_write(const struct conf *conf, const char *name, const struct buf *text)
{
    char temporary[NAME_MAX];
    SCOPED_FD dir = open_directory(conf), fd = -1;

    if (dir < 0)
        return false;
    snprintf(temporary, sizeof(temporary), "%s.new", name);
    unlinkat(dir, temporary, 0);
    fd = create_file(dir, temporary);
    if (fd < 0 || !write_all(fd, text) || renameat(dir, temporary, dir, name) != 0)
        return false;
    fsync(dir);
    return true;
}

enum status alert_file_error(const struct conf *conf, char error[ALERT_ERROR_MAX])
{
    char user[USER_NAME_MAX];
    int failure = errno;

    snprintf(
        error, ALERT_ERROR_MAX,
        "cannot use the state directory %.700s (%s): make it writable by %s, or set state in [alerts]",
        conf->alerts.state, strerror(failure), user_name(user));
    return failure == ENOMEM ? ST_NOMEM : ST_IO;
}

static int open_stamp(const struct conf *conf, const char *name, bool *created)
{
    char path[RUNTIME_DIR_MAX], unique[NAME_MAX];
    int fd = open_or_create(open_directory(conf), name, created);

    if (fd >= 0 || !runtime_dir_make(path))
        return fd;
    snprintf(unique, sizeof(unique), "alerts-%016" PRIx64 "-%s", digest_quick(conf->alerts.state),
             name);
    return open_or_create(open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC), unique, created);
}

enum throttle alert_throttle(const struct conf *conf, const char *name, int seconds)
{
    bool due;
    int fd = open_stamp(conf, name, &due);
    struct stat st;

    if (fd < 0)
        return THROTTLE_UNKNOWN;
    if (!due && (flock(fd, LOCK_EX | LOCK_NB) == 0 || errno != EWOULDBLOCK))
        due = fstat(fd, &st) == 0 && llabs(clock_wall() - st.st_mtime) >= seconds &&
              futimens(fd, NULL) == 0;
    close(fd);
    return due ? THROTTLE_DUE : THROTTLE_WAIT;
}
