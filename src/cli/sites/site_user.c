#include "site_user.h"

#include "cli/cmd.h"
#include "common/confine.h"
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

enum { LINKS_MAX = 40, NO_GROUP = 65534, OTHERS_WRITE = S_IWGRP | S_IWOTH };

extern char **environ;

/* Resolves a path as the kernel does, one name at a time. */
struct walk {
    uid_t user;          /* who will open the path */
    char done[PATH_MAX]; /* without links; "": the root */
    char rest[PATH_MAX];
    struct stat st; /* of done */
    int links;
};

static enum status unreadable(const char *path, int error)
{
    return cmd_fail(ST_CONF, "%s cannot be read: %s", path, strerror(error));
}

/* In a sticky directory, such as /tmp, others can add entries but cannot replace ours. */
static enum status check_entry(const struct walk *w, const char *path, const struct stat *st)
{
    bool sticky = S_ISDIR(st->st_mode) && (st->st_mode & S_ISVTX) != 0;

    if (st->st_uid != 0 && st->st_uid != w->user)
        return cmd_fail(ST_CONF,
                        "%s belongs to uid %ld, who could replace the configuration of a site "
                        "that runs as uid %ld: change the owner",
                        path, (long)st->st_uid, (long)w->user);
    if (!S_ISLNK(st->st_mode) && !sticky && (st->st_mode & OTHERS_WRITE) != 0)
        return cmd_fail(ST_CONF, "%s is writable by its group or by others: chmod go-w it", path);
    if (!S_ISDIR(st->st_mode) && st->st_nlink > 1 && (w->st.st_mode & OTHERS_WRITE) != 0)
        return cmd_fail(ST_CONF, "%s is a hard link in a shared directory: use a copy", path);
    return ST_OK;
}

static enum status start_at_root(struct walk *w)
{
    w->done[0] = '\0';
    return lstat("/", &w->st) == 0 ? check_entry(w, "/", &w->st) : unreadable("/", errno);
}

static enum status follow_link(struct walk *w, const char *link)
{
    char target[PATH_MAX];
    ssize_t len = readlink(link, target, sizeof(target));

    if (len <= 0 || ++w->links > LINKS_MAX)
        return unreadable(link, len < 0 ? errno : ELOOP);
    if ((size_t)len + strlen(w->rest) >= sizeof(w->rest))
        return unreadable(link, ENAMETOOLONG);
    memmove(w->rest + len, w->rest, strlen(w->rest) + 1);
    memcpy(w->rest, target, (size_t)len);
    return target[0] == '/' ? start_at_root(w) : ST_OK;
}

static enum status step(struct walk *w)
{
    const char *name = w->rest + strspn(w->rest, "/");
    int len = (int)strcspn(name, "/");
    char path[PATH_MAX];
    struct stat st;

    if (snprintf(path, sizeof(path), "%s/%.*s", w->done, len, name) >= (int)sizeof(path))
        return unreadable(w->done, ENAMETOOLONG);
    memmove(w->rest, name + len, strlen(name + len) + 1);
    if (lstat(path, &st) != 0)
        return unreadable(path, errno);
    if (check_entry(w, path, &st) != ST_OK)
        return ST_CONF;
    if (S_ISLNK(st.st_mode))
        return follow_link(w, path);
    memcpy(w->done, path, strlen(path) + 1);
    w->st = st;
    return ST_OK;
}

/* Checks that only root and the user can influence what the path leads to. */
static enum status check_path(const char *path, uid_t user)
{
    struct walk w = {.user = user};
    enum status status = start_at_root(&w);

    snprintf(w.rest, sizeof(w.rest), "%s", path);
    while (status == ST_OK && w.rest[0] != '\0')
        status = step(&w);
    return status;
}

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
        return setgroups(0, NULL) == 0 && setgid(NO_GROUP) == 0 && setuid(uid) == 0;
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
    struct stat file;
    enum status status;

    if (stat(path, &file) != 0)
        return unreadable(path, errno);
    if (!S_ISREG(file.st_mode))
        return cmd_fail(ST_CONF, "%s is not a regular file", path);
    if (self != 0 && file.st_uid != 0 && file.st_uid != self)
        return cmd_fail(ST_CONF, "%s belongs to uid %ld: run the command as that user or as root",
                        path, (long)file.st_uid);
    user = self == 0 ? user_for(path, &file) : self;
    status = check_path(path, user);
    return status == ST_OK && user != self ? drop_privileges(user) : status;
}
