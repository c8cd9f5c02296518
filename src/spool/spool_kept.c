/* Writes to kept/. Every request comes through here, so this takes few system calls and no lock. */
#include "spool/spool_kept.h"

#include "common/clock.h"
#include "common/digest.h"
#include "common/fd.h"
#include "common/random.h"
#include "postgres/db_place.h"
#include "spool/spool_site.h"

#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>

static int open_directory(const struct conf *conf)
{
    if (conf->spool.kept == NULL)
        return -1;
    return open(conf->spool.kept, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
}

/* The spool's own checks of the place apply to the copies too. The health check reports a spool
 * that exists and fails them, and the responder could not use another user's, so none is made. */
static bool create_directory(struct spool *kept)
{
    char parent[PATH_MAX];
    const struct conf_spool place = {.path = parent};
    struct spool spool;
    bool is_usable;

    snprintf(parent, sizeof(parent), "%s", kept->conf->kept);
    *strrchr(parent, '/') = '\0';
    if (access(parent, F_OK) != 0 && !spool_may_create(parent))
        return spool_fail(kept, 0, "the spool is missing, and this user has no disk for it there");
    is_usable = spool_open(&spool, &place, SPOOL_WRITE) || spool_fail(kept, 0, spool.error);
    spool_close(&spool);
    return is_usable && (mkdir(kept->conf->kept, 0700) == 0 || errno == EEXIST ||
                         spool_fail(kept, errno, "cannot create the directory"));
}

bool spool_kept_open(struct spool *kept, const struct conf *conf, enum spool_access how)
{
    *kept = (struct spool){.conf = &conf->spool, .fd = -1, .dirs = {-1, -1, -1, -1}};
    if (conf->spool.kept == NULL)
        return true;
    if (how == SPOOL_WRITE && !create_directory(kept))
        return false;
    kept->fd = open_directory(conf);
    if (kept->fd < 0)
        return errno == ENOENT || spool_fail(kept, errno, "cannot open the directory");
    if (how == SPOOL_WRITE && spool_kept_time(kept, KEPT_SINCE, 0) == 0)
        spool_mark(kept, KEPT_SINCE);
    kept->dirs[SPOOL_NEW] = open_directory(conf);
    return kept->dirs[SPOOL_NEW] >= 0 || spool_fail(kept, errno, "cannot open the directory");
}

const char *spool_kept_witness(const char *database, char path[KEPT_WITNESS_MAX])
{
    snprintf(path, KEPT_WITNESS_MAX, BACKUP_STATE_DIR "/bypassed.%016" PRIx64,
             digest_quick(database));
    return path;
}

/* Most such programs serve another site, whose database has no witness. */
static void touch_witness(const struct conf *conf)
{
    char path[KEPT_WITNESS_MAX];
    struct db_place place;

    if (db_place_read(conf->database, &place))
        utimensat(AT_FDCWD, spool_kept_witness(place.dbname, path), NULL, AT_SYMLINK_NOFOLLOW);
}

/* The directory may have been deleted, or an earlier release may have enabled the backup. */
static int open_to_write(const struct conf *conf)
{
    int fd = open_directory(conf);
    struct spool kept;

    if (fd >= 0 || access(BACKUP_STATE, F_OK) != 0)
        return fd;
    if (strcmp(conf->source, BACKUP_CONF) == 0) {
        if (spool_kept_open(&kept, conf, SPOOL_WRITE))
            fd = open_directory(conf);
        spool_close(&kept);
    }
    if (fd < 0)
        touch_witness(conf);
    return fd;
}

bool spool_kept_prepare(const struct conf *conf)
{
    SCOPED_FD fd = open_to_write(conf);

    return fd >= 0;
}

int64_t spool_kept_time(const struct spool *kept, const char *marker, int64_t otherwise)
{
    struct stat st;

    return fstatat(kept->fd, marker, &st, AT_SYMLINK_NOFOLLOW) == 0 ? st.st_mtime : otherwise;
}

/* Changing a time needs no space. A dump that has begun in this second may precede the gap. */
void spool_kept_note_gap(const struct spool *kept)
{
    const struct timespec next = {.tv_sec = (time_t)clock_wall() + 1};

    if (utimensat(kept->fd, KEPT_SINCE, (struct timespec[]){next, next}, AT_SYMLINK_NOFOLLOW) != 0)
        spool_unmark(kept, KEPT_SINCE);
}

bool spool_kept_has_room(struct spool *kept, size_t bytes)
{
    const struct conf_spool *conf = kept->conf;
    struct statvfs fs;
    struct stat st;

    if (fstat(kept->fd, &st) != 0 || fstatvfs(kept->fd, &fs) != 0)
        return spool_fail(kept, errno, "cannot examine the directory");
    if (st.st_uid != geteuid())
        return spool_fail(kept, 0, "owned by another user");
    if (spool_has_marker(conf, SPOOL_EXPOSED))
        return spool_fail(kept, 0, "below the document root");

    /* A file of the spool may waste nearly a block. Some file systems do not count their inodes. */
    const uint64_t reserve = conf->min_free + conf->max_size + conf->max_files * fs.f_frsize;

    if ((uint64_t)fs.f_bavail * fs.f_frsize < reserve + bytes ||
        (fs.f_files > 0 && fs.f_favail <= conf->max_files + SPOOL_DIRS))
        return spool_fail(kept, 0, "the disk has only the room left that an outage may need");
    return true;
}

/* One write, so that several processes can append to a file. */
static void append(struct spool *kept, const char *name, const struct buf *content)
{
    SCOPED_FD file = -1;

    if (!buf_failed(content) && spool_kept_has_room(kept, content->len))
        file = openat(kept->fd, name, O_WRONLY | O_APPEND | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
    if (file < 0 || write(file, content->data, content->len) != (ssize_t)content->len)
        spool_kept_note_gap(kept);
}

/* A copy is named after a time that follows its COMMIT, so any later dump has its events. */
void spool_keep_request(const struct conf *conf, const struct request *r, int64_t arrived_us)
{
    SCOPED_FD fd = open_to_write(conf);
    SCOPED(buf) content = BUF(SPOOL_FILE_MAX);
    char name[48], site[SPOOL_SITE_MAX];

    if (fd < 0)
        return;
    if (spool_record_format_stored(r, spool_site_name(conf, site), arrived_us, &content) != ST_OK)
        buf_starve(&content);
    snprintf(name, sizeof(name), "%016" PRId64 ".%016" PRIx64, clock_wall_us(), random_bits());
    append(&(struct spool){.conf = &conf->spool, .fd = fd}, name, &content);
}

/* The line begins with its newline, so that an unfinished line cannot damage the next one. The
 * file is named after the time from which a dump makes it useless. That is over an hour away,
 * because the dispatcher notes a delivery before the database has recorded it. */
void spool_keep_notes(const struct conf *conf, const char *notes)
{
    enum { HOUR = 3600 };
    SCOPED_FD fd = open_to_write(conf);
    SCOPED(buf) line = BUF(INT_MAX);
    char name[48], site[SPOOL_SITE_MAX];

    if (fd < 0)
        return;
    buf_text(&line, "\n");

    const struct jsonbuild entry = jsonbuild_object(jsonbuild_append(&line), NULL);

    jsonbuild_text(entry, "site", spool_site_name(conf, site));
    jsonbuild_number(entry, "at_us", clock_wall_us());
    if (notes != NULL)
        jsonbuild_compact(entry, "notes", notes);
    else
        buf_starve(&line);
    snprintf(name, sizeof(name), "notes.%" PRId64, (clock_wall() / HOUR + 2) * HOUR);
    append(&(struct spool){.conf = &conf->spool, .fd = fd}, name, &line);
}
