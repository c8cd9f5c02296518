/* The directory of dumps. It may belong to postgres and hold other files, such as those of an
 * administrator's own script. So root follows no link in it, and touches only its own names. */
#include "backup.h"

#include "cli/cmd.h"
#include "cli/installed.h"
#include "common/clock.h"
#include "common/fd.h"
#include "common/trusted_path.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <pwd.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

/* A dump is named after the time at which it began, so that names sort by age. It is unconfirmed
 * until a comparison has shown that it lacks none of the previous dump's events. */
#define TIME_FORMAT  "%Y-%m-%dT%H%M%SZ"
#define TIME_PATTERN "[0-9][0-9][0-9][0-9]-[0-9][0-9]-[0-9][0-9]T[0-9][0-9][0-9][0-9][0-9][0-9]Z"
#define CONFIRMED    ".dump"
#define UNCONFIRMED  ".unconfirmed.dump"
#define PARTIAL      ".partial"
#define PARTIAL_LINK ".partial-link"

enum { KEEP_DUMPS = 7, KEEP_SECONDS = 7 * 86400 };

static enum status fail_with_errno(const char *path)
{
    return backup_fail(ST_IO, "%s: %s", path, strerror(errno));
}

static void write_name(time_t began, const char *suffix, char name[BACKUP_NAME_MAX])
{
    struct tm utc;
    const size_t len = strftime(name, BACKUP_NAME_MAX, TIME_FORMAT, gmtime_r(&began, &utc));

    snprintf(name + len, BACKUP_NAME_MAX - len, "%s", suffix);
}

static int is_confirmed(const struct dirent *entry)
{
    return fnmatch(TIME_PATTERN CONFIRMED, entry->d_name, 0) == 0;
}

static int is_unconfirmed(const struct dirent *entry)
{
    return fnmatch(TIME_PATTERN UNCONFIRMED, entry->d_name, 0) == 0;
}

static int is_dump(const struct dirent *entry)
{
    return is_confirmed(entry) || is_unconfirmed(entry);
}

/* Makes it the working directory. */
static enum status enter_directory(void)
{
    const struct passwd *admin = getpwnam(BACKUP_ADMIN);
    char why[TRUSTED_PATH_WHY_MAX];
    struct stat st;

    mkdir("/var/backups", 0755); /* chdir reports a failure */
    mkdir(BACKUP_DUMPS, 0700);
    if (chdir(BACKUP_DUMPS) != 0 || stat(".", &st) != 0)
        return fail_with_errno(BACKUP_DUMPS);
    if (!trusted_path(BACKUP_DUMPS, admin != NULL ? admin->pw_uid : 0, why) ||
        (st.st_mode & (S_IWGRP | S_IWOTH)) != 0)
        return backup_fail(ST_IO,
                           "other users can change " BACKUP_DUMPS " or a directory above it: "
                           "give them to root, and remove the others' write permission");
    return ST_OK;
}

/* Deletes dumps of one kind. A dump must be old and also have enough successors. Then neither a
 * week of failures nor many dumps on one day shorten the history. */
static void expire(time_t now, int (*is_of_kind)(const struct dirent *),
                   int (*is_successor)(const struct dirent *))
{
    char oldest_kept[BACKUP_NAME_MAX];
    struct dirent **dumps = NULL;
    const int count = scandir(".", &dumps, is_successor, alphasort);

    write_name(now - KEEP_SECONDS, "", oldest_kept);
    for (int i = 0; i < count; i++) {
        if (i < count - KEEP_DUMPS && strcmp(dumps[i]->d_name, oldest_kept) < 0 &&
            is_of_kind(dumps[i]))
            unlink(dumps[i]->d_name);
        free(dumps[i]);
    }
    free(dumps);
}

/* Returns -1, with errno set, if the name is not that of a regular file. */
static int open_dump(const char *name)
{
    const int file = open(name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    struct stat st;

    if (file < 0 || (fstat(file, &st) == 0 && S_ISREG(st.st_mode)))
        return file;
    close(file);
    errno = EINVAL;
    return -1;
}

/* A copy from another machine may have turned the link into a file. Returns name. */
static const char *name_latest(char name[BACKUP_NAME_MAX])
{
    struct dirent link = {0};
    const bool is_link =
        readlink(BACKUP_LATEST, link.d_name, sizeof(link.d_name) - 1) > 0 && is_confirmed(&link);

    snprintf(name, BACKUP_NAME_MAX, "%.*s", BACKUP_NAME_MAX - 1,
             is_link ? link.d_name : BACKUP_LATEST);
    return name;
}

static int open_latest(void)
{
    char name[BACKUP_NAME_MAX];

    return open_dump(name_latest(name));
}

/* Compares the new dump with the latest one, or if that is missing or damaged, with the newest
 * confirmed one that can be read. */
static enum status compare_with_previous(const struct backup_step *step, struct dirent **dumps,
                                         int count, int64_t *lost_at)
{
    enum status status = ST_OK;
    bool is_readable = false;

    for (int i = count; i >= 0 && !is_readable; i--) {
        SCOPED_FD previous = i == count ? open_latest() : open_dump(dumps[i]->d_name);

        if (previous < 0)
            continue;
        status = history_check(step, previous, lost_at, &is_readable);
        if (!is_readable)
            cmd_warn("warning: pg_restore cannot read " BACKUP_DUMPS "/%s",
                     i == count ? BACKUP_LATEST : dumps[i]->d_name);
    }
    return status;
}

static enum status compare_in_scratch(int file, struct dirent **dumps, int count, int64_t *lost_at)
{
    char user[USER_NAME_MAX];
    struct backup_step step;

    TRY(scratch_create(getpwnam(BACKUP_ADMIN) != NULL ? BACKUP_ADMIN : database_user(user), &step));
    TRY(history_begin(&step, file));
    return compare_with_previous(&step, dumps, count, lost_at);
}

static enum status check_history(int file, int64_t *lost_at)
{
    struct dirent **dumps = NULL;
    const int count = scandir(".", &dumps, is_confirmed, alphasort);
    enum status status, removal;

    if (count < 0)
        return fail_with_errno(BACKUP_DUMPS);
    status = compare_in_scratch(file, dumps, count, lost_at);
    for (int i = 0; i < count; i++)
        free(dumps[i]);
    free(dumps);
    removal = scratch_remove();
    return status != ST_OK ? status : removal;
}

/* Some file systems cannot flush a directory. */
static bool flush_directory(void)
{
    SCOPED_FD directory = open(".", O_RDONLY | O_CLOEXEC);

    return directory >= 0 && (fsync(directory) == 0 || errno == EINVAL);
}

/* Gives the finished dump its first name, and makes that durable before an expiry relies on it. */
static enum status keep(int file, time_t began)
{
    char name[BACKUP_NAME_MAX];

    write_name(began, UNCONFIRMED, name);
    if (fsync(file) != 0 || rename(PARTIAL, name) != 0 || !flush_directory())
        return fail_with_errno(BACKUP_DUMPS);
    return ST_OK;
}

/* Renames a dump, and makes that durable before the link relies on it. After a failure the dump is
 * still unconfirmed, because confirmed ones would then never expire. */
static enum status publish(const char *unconfirmed, time_t began)
{
    char name[BACKUP_NAME_MAX];
    enum status status;

    write_name(began, CONFIRMED, name);
    if (symlink(name, PARTIAL_LINK) != 0)
        return fail_with_errno("cannot create the symbolic link " BACKUP_DUMPS "/" BACKUP_LATEST);
    if (rename(unconfirmed, name) != 0)
        return fail_with_errno(BACKUP_DUMPS);
    if (flush_directory() && rename(PARTIAL_LINK, BACKUP_LATEST) == 0) {
        (void)flush_directory(); /* otherwise, a power cut leaves the link at the previous dump */
        return ST_OK;
    }
    status = fail_with_errno(BACKUP_DUMPS "/" BACKUP_LATEST);
    rename(name, unconfirmed);
    return status;
}

static void remove_partial(void)
{
    unlink(PARTIAL);
    unlink(PARTIAL_LINK);
}

enum status dumps_add(int64_t began, char database[BACKUP_NAME_MAX])
{
    enum status status;
    int file;

    TRY(enter_directory());
    remove_partial(); /* left by a run that was killed */
    file = open(PARTIAL, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (file < 0)
        return fail_with_errno(BACKUP_DUMPS);
    status = database_dump(file, database);
    if (status == ST_OK)
        status = keep(file, (time_t)began);
    close(file);
    remove_partial();
    TRY(status);
    expire((time_t)began, is_unconfirmed, is_dump);
    return ST_OK;
}

static enum status check_dump_and_copies(int file, int64_t lost_copies, int64_t *lost_at)
{
    TRY(check_history(file, lost_at));
    return history_check_copies(lost_copies, lost_at);
}

enum status dumps_confirm(int64_t began, int64_t lost_copies, int64_t *lost_at)
{
    char name[BACKUP_NAME_MAX];
    enum status status;
    int file;

    write_name((time_t)began, UNCONFIRMED, name);
    file = open_dump(name);
    if (file < 0)
        return fail_with_errno(BACKUP_DUMPS);
    status = check_dump_and_copies(file, lost_copies, lost_at);
    close(file);
    if (status == ST_OK)
        status = publish(name, (time_t)began);
    remove_partial();
    if (status != ST_OK) {
        cmd_warn("the new dump is " BACKUP_DUMPS "/%s, and " BACKUP_LATEST " is unchanged", name);
        return status;
    }
    expire((time_t)began, is_confirmed, is_confirmed);
    return ST_OK;
}

bool dumps_are_gone(void)
{
    struct dirent **dumps = NULL;
    const int count = scandir(BACKUP_DUMPS, &dumps, is_dump, NULL);

    for (int i = 0; i < count; i++)
        free(dumps[i]);
    free(dumps);
    return count <= 0 && access(BACKUP_DUMPS "/" BACKUP_LATEST, F_OK) != 0;
}

enum status dumps_verify(void)
{
    struct stat st;
    SCOPED_FD file = -1;

    TRY(enter_directory());
    if (lstat(BACKUP_LATEST, &st) != 0 && errno == ENOENT)
        return backup_fail(ST_REFUSED, "there is no dump yet: run sudo hookonce backup run");
    file = open_latest();
    if (file < 0)
        return fail_with_errno(BACKUP_DUMPS "/" BACKUP_LATEST);
    return scratch_verify(file);
}

enum status dumps_suggest(enum status status, const char *problem)
{
    char guide[CONF_PATH_MAX];
    struct dirent **dumps = NULL;
    const int count = scandir(".", &dumps, is_dump, alphasort);

    if (count > 0)
        (void)backup_fail(status, "%s. Name one of the dumps in " BACKUP_DUMPS ":", problem);
    else
        (void)backup_fail(status,
                          "%s, and the daily backup has none in " BACKUP_DUMPS ". Copy one there, "
                          "or see \"Restore by hand\" in %s",
                          problem, installed_guide(RESTORE_GUIDE, guide));
    for (int i = 0; i < count; i++) {
        fprintf(stderr, "  %s\n", dumps[i]->d_name);
        free(dumps[i]);
    }
    free(dumps);
    return status;
}

int64_t dumps_time(const char *name)
{
    char iso[BACKUP_NAME_MAX];
    int64_t began = 0;

    if (fnmatch(TIME_PATTERN CONFIRMED, name, 0) != 0)
        return 0;
    snprintf(iso, sizeof(iso), "%.13s:%.2s:%.3s", name, name + 13, name + 15);
    return clock_read(iso, strlen(iso), &began) ? began : 0;
}

static void mention_newer(const char *name)
{
    struct dirent **dumps = NULL;
    const int count = scandir(".", &dumps, is_unconfirmed, alphasort);

    if (count > 0 && strcmp(dumps[count - 1]->d_name, name) > 0)
        cmd_warn("%s is newer, but has not passed the comparison, so it may lack events",
                 dumps[count - 1]->d_name);
    for (int i = 0; i < count; i++)
        free(dumps[i]);
    free(dumps);
}

enum status dumps_open(const char *given, char name[BACKUP_NAME_MAX], int *file)
{
    static const char directory[] = BACKUP_DUMPS "/";
    const char *wanted = given != NULL ? given : BACKUP_LATEST;

    TRY(enter_directory());
    if (strncmp(wanted, directory, strlen(directory)) == 0)
        wanted += strlen(directory);
    if (strpbrk(wanted, "/\n") != NULL || strlen(wanted) >= BACKUP_NAME_MAX)
        return dumps_suggest(ST_USAGE, "the dump must be a file in the backup's directory");
    if (strcmp(wanted, BACKUP_LATEST) == 0)
        mention_newer(name_latest(name));
    else
        snprintf(name, BACKUP_NAME_MAX, "%s", wanted);
    *file = open_dump(name);
    if (*file >= 0)
        return ST_OK;
    return dumps_suggest(ST_REFUSED,
                         given != NULL ? "there is no such dump" : "there is no " BACKUP_LATEST);
}
