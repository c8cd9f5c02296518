/* The directory of dumps. It may belong to postgres and hold other files, such as those of an
 * administrator's own script. So root follows no link in it, and touches only its own names. */
#include "backup.h"

#include "command/setup/service.h"
#include "common/clock.h"
#include "common/text.h"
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

/* A dump is named after the time at which it began, so that names sort by age. */
#define NAME_FORMAT "%Y-%m-%dT%H%M%SZ.dump"
#define NAME_PATTERN                                                                               \
    "[0-9][0-9][0-9][0-9]-[0-9][0-9]-[0-9][0-9]T[0-9][0-9][0-9][0-9][0-9][0-9]Z.dump"
#define PARTIAL ".partial"

enum { KEEP_DUMPS = 7, KEEP_SECONDS = 7 * 86400 };

static enum status fail_with_errno(const char *path)
{
    return backup_fail(ST_IO, "%s: %s", path, strerror(errno));
}

static void write_name(time_t began, char name[BACKUP_NAME_MAX])
{
    struct tm utc;

    strftime(name, BACKUP_NAME_MAX, NAME_FORMAT, gmtime_r(&began, &utc));
}

static int is_dump(const struct dirent *entry)
{
    return fnmatch(NAME_PATTERN, entry->d_name, 0) == 0;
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

/* A dump must be old and also have enough successors. Then neither a week of failures nor many
 * dumps on one day shorten the history. */
static void expire(time_t now)
{
    char oldest_kept[BACKUP_NAME_MAX];
    struct dirent **dumps = NULL;
    const int count = scandir(".", &dumps, is_dump, alphasort);

    write_name(now - KEEP_SECONDS, oldest_kept);
    for (int i = 0; i < count; i++) {
        if (i < count - KEEP_DUMPS && strcmp(dumps[i]->d_name, oldest_kept) < 0)
            unlink(dumps[i]->d_name);
        free(dumps[i]);
    }
    free(dumps);
}

/* Gives the finished dump its name, and makes that durable before an old dump expires. */
static enum status publish(int file, time_t began)
{
    const int directory = open(".", O_RDONLY | O_CLOEXEC);
    char name[BACKUP_NAME_MAX];
    enum status status = ST_OK;

    write_name(began, name);
    if (directory < 0 || fsync(file) != 0 || rename(PARTIAL, name) != 0 ||
        symlink(name, PARTIAL) != 0 || rename(PARTIAL, BACKUP_LATEST) != 0 || fsync(directory) != 0)
        status = fail_with_errno(BACKUP_DUMPS);
    if (directory >= 0)
        close(directory);
    return status;
}

enum status dumps_add(char database[BACKUP_NAME_MAX])
{
    const time_t began = (time_t)clock_wall();
    enum status status = enter_directory();
    int file;

    if (status != ST_OK)
        return status;
    unlink(PARTIAL); /* left by a run that was killed */
    file = open(PARTIAL, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (file < 0)
        return fail_with_errno(BACKUP_DUMPS);
    status = database_dump(file, database);
    if (status == ST_OK)
        status = publish(file, began);
    close(file);
    unlink(PARTIAL);
    if (status == ST_OK)
        expire(began);
    return status;
}

enum status dumps_remove_scratch(void)
{
    struct buf output = {0};
    enum status status = ST_OK;

    if (access(BACKUP_SCRATCH, F_OK) == 0 && !service_shell("rm -rf " BACKUP_SCRATCH, &output))
        status = backup_fail(ST_IO, "%s", output.len > 0 ? output.data : "rm has failed");
    buf_release(&output);
    return status;
}

static enum status open_latest(int *file)
{
    struct dirent link = {0};

    if (readlink(BACKUP_LATEST, link.d_name, sizeof(link.d_name) - 1) < 0 || !is_dump(&link))
        return backup_fail(ST_REFUSED, "there is no dump yet: run sudo hookonce backup run");
    *file = open(link.d_name, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
    return *file >= 0 ? ST_OK : fail_with_errno(BACKUP_DUMPS "/" BACKUP_LATEST);
}

static enum status exec_verify(void *arg UNUSED)
{
    return step_reset_environment() ? step_exec("verify", BACKUP_SCRATCH, NULL) : ST_NOMEM;
}

/* The child's output goes through a file, because it has text from the dump. */
static enum status restore(int file)
{
    FILE *output = tmpfile();
    struct backup_step step = {.user = BACKUP_ADMIN, .input = file, .fills = BACKUP_SCRATCH};
    char line[256], clean[sizeof(line)];
    enum status status;

    if (output == NULL)
        return fail_with_errno("a temporary file");
    step.output = fileno(output);
    status = step_run(&step, exec_verify, NULL);
    rewind(output);
    while (status == ST_OK && fgets(line, sizeof(line), output) != NULL) {
        text_clean(clean, sizeof(clean), line, sizeof(clean), 1);
        fputs(clean, stdout);
    }
    fclose(output);
    return status;
}

static enum status make_scratch(void)
{
    const struct passwd *admin = getpwnam(BACKUP_ADMIN);

    if (admin == NULL)
        return backup_fail(ST_REFUSED, "the test needs PostgreSQL's server programs and the "
                                       "system user " BACKUP_ADMIN ": install them on this host");
    if (mkdir(BACKUP_SCRATCH, 0700) != 0 || chown(BACKUP_SCRATCH, admin->pw_uid, (gid_t)-1) != 0)
        return fail_with_errno(BACKUP_SCRATCH);
    return ST_OK;
}

enum status dumps_verify(void)
{
    int file = -1;
    enum status status = enter_directory(), removal;

    if (status == ST_OK)
        status = open_latest(&file);
    if (status == ST_OK)
        status = make_scratch();
    if (status == ST_OK)
        status = restore(file);
    if (file >= 0)
        close(file);
    removal = dumps_remove_scratch();
    return status != ST_OK ? status : removal;
}
