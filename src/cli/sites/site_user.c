#include "site_user.h"

#include "cli/cmd.h"
#include "common/confine.h"
#include "common/trusted_path.h"
#include "common/user.h"

#include <errno.h>
#include <grp.h>
#include <limits.h>
#include <linux/keyctl.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { NO_GROUP = 65534 };

extern char **environ;

/* As in as_user.h, a file of root's that a user's own group can read is meant for that user. */
static uid_t user_for(const char *path, const struct stat *file)
{
    char name[USER_NAME_MAX];
    const struct passwd *user = NULL;

    if (file->st_uid == 0 && (file->st_mode & S_IRGRP) != 0 && user_of_file(path, name))
        user = getpwnam(name);
    return user != NULL ? user->pw_uid : file->st_uid;
}

/* Keeps only variables that hold no secret, and overwrites the others in memory. */
static bool reset_environment(void)
{
    static const char *const kept[] = {"JOURNAL_STREAM", "SSL_CERT_FILE", "SUDO_USER", "TZ"};
    char values[ARRAY_LEN(kept)][PATH_MAX];
    bool good;

    for (size_t i = 0; i < ARRAY_LEN(kept); i++) {
        const char *value = getenv(kept[i]);

        snprintf(values[i], sizeof(values[i]), "%s", value != NULL ? value : "");
    }
    for (char **variable = environ; variable != NULL && *variable != NULL; variable++)
        explicit_bzero(*variable, strlen(*variable));
    good = clearenv() == 0;
    for (size_t i = 0; i < ARRAY_LEN(kept); i++)
        good = good && (values[i][0] == '\0' || setenv(kept[i], values[i], 1) == 0);
    return good;
}

/* A uid without an account gets no group: the file's group need not be one of its owner's. */
static bool set_ids(uid_t uid)
{
    const struct passwd *user = getpwuid(uid);
    char name[LOGIN_NAME_MAX];

    if (user == NULL)
        return setenv("HOME", "/nonexistent", 1) == 0 && setgroups(0, NULL) == 0 &&
               setgid(NO_GROUP) == 0 && setuid(uid) == 0;
    snprintf(name, sizeof(name), "%s", user->pw_name);
    return user_become(name);
}

static enum status drop_privileges(uid_t uid)
{
    (void)syscall(SYS_keyctl, KEYCTL_JOIN_SESSION_KEYRING, NULL); /* leaves root's keys behind */
    if (!reset_environment() || chdir("/") != 0 || !set_ids(uid) || geteuid() != uid ||
        setuid(0) == 0)
        return cmd_fail(ST_CONF, "cannot switch to uid %ld: %s", (long)uid, strerror(errno));
    disable_core_dumps(); /* setuid resets it */
    return ST_OK;
}

enum status site_user_become(const char *path)
{
    uid_t self = geteuid(), user;
    char why[TRUSTED_PATH_WHY_MAX];
    struct stat file;

    if (stat(path, &file) != 0)
        return cmd_fail(ST_CONF, "%s cannot be read: %s", path, strerror(errno));
    if (!S_ISREG(file.st_mode))
        return cmd_fail(ST_CONF, "%s is not a regular file", path);
    if (self != 0 && file.st_uid != 0 && file.st_uid != self)
        return cmd_fail(ST_CONF, "%s belongs to uid %ld: run the command as that user or as root",
                        path, (long)file.st_uid);
    user = self == 0 ? user_for(path, &file) : self;
    if (!trusted_path(path, user, why))
        return cmd_fail(ST_CONF, "%s", why);
    return user != self ? drop_privileges(user) : ST_OK;
}
