/* Reads, rewrites and deletes the files of kept/. */
#include "spool/spool_kept.h"

#include "common/clock.h"
#include "common/fd.h"
#include "common/jsonobject.h"
#include "spool/spool_site.h"

#include <ctype.h>
#include <fcntl.h>
#include <json-c/json_tokener.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#define NOTES     "notes."
#define REWRITTEN "rewritten" /* a copy until it is renamed */

enum { LOCK_MS = 60000, COPY_NAME_MAX = 48, WRITING_US = 60000000 };

static bool is_copy(const char *name)
{
    return isdigit((unsigned char)name[0]) && strlen(name) < COPY_NAME_MAX;
}

static bool is_notes(const char *name)
{
    return strncmp(name, NOTES, strlen(NOTES)) == 0;
}

static void collect_copy(void *names, const struct spool_entry *entry)
{
    char name[COPY_NAME_MAX] = "";

    if (!is_copy(entry->name))
        return;
    memcpy(name, entry->name, strlen(entry->name));
    buf_add(names, name, sizeof(name));
}

static int compare_names(const void *a, const void *b)
{
    return strcmp(a, b);
}

/* erase cannot find an event in a damaged copy, so only its name stays, for a restore to report.
 * A new copy may look damaged while it is being written. */
static void empty_damaged(const struct spool *kept, const char *name)
{
    if (strtoll(name, NULL, 10) > clock_wall_us() - WRITING_US)
        return;

    const int file = openat(kept->fd, name, O_WRONLY | O_TRUNC | O_NOFOLLOW | O_CLOEXEC);

    if (file >= 0)
        close(file);
}

static enum status visit_file(struct spool *kept, const struct conf *conf, const char *name,
                              enum status (*visit)(void *, const struct kept_copy *), void *self)
{
    struct spool_entry entry = {.dir = SPOOL_NEW};
    SCOPED(buf) content = BUF(SPOOL_FILE_MAX);
    SCOPED(spool_record) record = {0};
    struct kept_copy copy = {kept, &entry, NULL};

    snprintf(entry.name, sizeof(entry.name), "%s", name);
    if (spool_read(kept, &entry, &content) == ST_OK) {
        const enum spool_parse parsed = spool_record_parse(&content, &record);

        if (parsed == RECORD_OK)
            copy.record = &record;
        else if (parsed == RECORD_CORRUPT)
            empty_damaged(kept, name);
    }
    return copy.record == NULL || spool_site_owns(conf, record.site) ? visit(self, &copy) : ST_OK;
}

/* The lock keeps a rewrite from bringing back what another one has removed. */
enum status spool_kept_each(struct spool *kept, const struct conf *conf, int64_t before_us,
                            enum status (*visit)(void *, const struct kept_copy *), void *self)
{
    SCOPED(buf) names = BUF(SIZE_MAX - 1);

    if (kept->fd < 0)
        return ST_OK;
    if (!spool_lock(kept->fd, LOCK_MS)) {
        spool_fail(kept, 0, "another command is using it");
        return ST_IO;
    }
    spool_unmark(kept, REWRITTEN); /* a killed command may have left it */
    if (!spool_scan(kept, SPOOL_NEW, collect_copy, &names))
        return ST_IO;
    TRY(buf_status(&names, ST_NOMEM));
    if (names.len > 0)
        qsort(names.data, names.len / COPY_NAME_MAX, COPY_NAME_MAX, compare_names);
    for (size_t at = 0; at < names.len && strtoll(names.data + at, NULL, 10) < before_us;
         at += COPY_NAME_MAX)
        TRY(visit_file(kept, conf, names.data + at, visit, self));
    return ST_OK;
}

static bool replace(const struct kept_copy *copy, const struct buf *content)
{
    const int dir = copy->kept->fd;
    SCOPED_FD file =
        openat(dir, REWRITTEN, O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW | O_CLOEXEC, 0600);

    return file >= 0 && write(file, content->data, content->len) == (ssize_t)content->len &&
           renameat(dir, REWRITTEN, dir, copy->entry->name) == 0;
}

/* If the other events cannot be written, they go too: the removal comes first. */
enum status spool_kept_omit(const struct kept_copy *copy, const bool *omits)
{
    SCOPED(buf) content = BUF(SPOOL_FILE_MAX);

    if (memchr(omits, 0, (size_t)copy->record->count) != NULL) {
        if (spool_record_format_without(copy->record, omits, &content) == ST_OK &&
            replace(copy, &content))
            return ST_OK;
        spool_kept_note_gap(copy->kept);
        spool_unmark(copy->kept, REWRITTEN);
    }
    return spool_remove(copy->kept, copy->entry) ? ST_OK : ST_IO;
}

struct reading {
    struct spool *kept;
    const struct conf *conf;
    struct jsonbuild all;
    enum status status;
};

/* A line is unfinished if its writer was killed, or has noted a gap. */
static void add_line(const struct reading *r, const char *line)
{
    SCOPED(json_object) *entry = json_tokener_parse(line);

    if (json_object_is_type(entry, json_type_object) &&
        spool_site_owns(r->conf, json_object_get_string(json_object_object_get(entry, "site"))))
        jsonbuild_json(r->all, NULL, line);
}

static void read_notes(void *self, const struct spool_entry *entry)
{
    struct reading *r = self;
    SCOPED(buf) content = BUF(SPOOL_FILE_MAX);

    if (!is_notes(entry->name) || r->status != ST_OK)
        return;
    r->status = spool_read(r->kept, entry, &content);
    if (r->status != ST_OK)
        spool_fail(r->kept, 0, "cannot read the notes");
    for (size_t at = 0, len; at < content.len; at += len + 1) {
        len = strcspn(content.data + at, "\n");
        content.data[at + len] = '\0';
        add_line(r, content.data + at);
    }
}

enum status spool_kept_read_notes(struct spool *kept, const struct conf *conf, struct buf *out)
{
    struct reading r = {kept, conf, jsonbuild_array(jsonbuild_append(out), NULL), ST_OK};

    if (!spool_scan(kept, SPOOL_NEW, read_notes, &r))
        return ST_IO;
    TRY(r.status);
    return buf_status(out, ST_NOMEM);
}

struct expiry {
    struct spool *kept;
    int64_t before;
};

/* Returns the time from which a dump makes the file useless. A marker goes with the directory. */
static int64_t expires_at(const char *name)
{
    if (is_copy(name))
        return strtoll(name, NULL, 10) / 1000000;
    return is_notes(name) ? strtoll(name + strlen(NOTES), NULL, 10) : INT64_MAX - 1;
}

static void expire_file(void *self, const struct spool_entry *entry)
{
    const struct expiry *e = self;

    if (expires_at(entry->name) < e->before)
        spool_remove(e->kept, entry);
}

static bool expire_files(struct spool *kept, int64_t before)
{
    return spool_scan(kept, SPOOL_NEW, expire_file, &(struct expiry){kept, before}) &&
           kept->error[0] == '\0';
}

/* The marker moves first, so that a kill cannot leave it claiming the deleted copies. */
bool spool_kept_expire(struct spool *kept, int64_t before)
{
    const struct timespec time = {.tv_sec = (time_t)before};

    if (spool_kept_time(kept, KEPT_SINCE, INT64_MAX) < before &&
        utimensat(kept->fd, KEPT_SINCE, (struct timespec[]){time, time}, AT_SYMLINK_NOFOLLOW) != 0)
        return spool_fail(kept, errno, "cannot change a marker");
    return expire_files(kept, before);
}

/* A responder may add a copy until the directory is gone. */
bool spool_kept_remove(struct spool *kept)
{
    enum { TRIES = 100 };

    spool_unmark(kept, KEPT_SINCE);
    for (int tries = 0; kept->fd >= 0 && rmdir(kept->conf->kept) != 0; tries++) {
        if (errno != ENOTEMPTY || tries == TRIES)
            return spool_fail(kept, errno, "cannot remove the directory");
        if (!expire_files(kept, INT64_MAX))
            return false;
    }
    return true;
}
