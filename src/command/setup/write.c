/* Writes setup's files atomically, and decides who may read them. A file that exists keeps its
 * readers, because the administrator may have chosen them. */
#include "setup.h"

#include "cli/cmd.h"

#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <libgen.h>
#include <limits.h>
#include <pwd.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#define ACL_ATTRIBUTE "system.posix_acl_access"

enum { ACL_MAX = 4096 };

struct readers {
    uid_t user; /* -1: the process's, likewise for the group */
    gid_t group;
    mode_t mode;
    ssize_t acl_len; /* 0 or less: there is no access control list */
    char acl[ACL_MAX];
};

/* Returns false if the file does not exist. */
static bool readers_of(const char *path, struct readers *readers)
{
    struct stat st;

    if (stat(path, &st) != 0)
        return false;
    *readers = (struct readers){.user = st.st_uid, .group = st.st_gid, .mode = st.st_mode & 0777};
    readers->acl_len = getxattr(path, ACL_ATTRIBUTE, readers->acl, sizeof(readers->acl));
    return true;
}

/* Such a file has lost its group in a copy, or was prepared before the user existed. */
static bool excludes_services(const struct setup *s, const struct readers *readers)
{
    return s->root && strcmp(s->user, "root") != 0 && readers->user == 0 && readers->group == 0 &&
           (readers->mode & S_IROTH) == 0 && readers->acl_len <= 0;
}

/* Returns whether the file exists, and its readers suit a secret. */
static bool private_readers_of(const struct setup *s, const char *path, struct readers *readers)
{
    return readers_of(path, readers) && (readers->mode & S_IROTH) == 0 &&
           !excludes_services(s, readers);
}

static bool has_other_member(const struct group *group, const char *user)
{
    const struct passwd *other;
    bool found = false;

    for (char *const *member = group->gr_mem; *member != NULL; member++)
        found |= strcmp(*member, user) != 0;
    setpwent();
    while (!found && (other = getpwent()) != NULL)
        found = other->pw_gid == group->gr_gid && strcmp(other->pw_name, user) != 0;
    endpwent();
    return found;
}

/* People are added to the web server's group to edit its sites, and not to read hookonce's secrets.
 */
bool setup_group_is_shared(const struct setup *s, const char *user)
{
    const struct passwd *account = getpwnam(user);
    const struct group *group = account != NULL ? getgrgid(account->pw_gid) : NULL;

    return group == NULL || strcmp(group->gr_name, user) != 0 ||
           (s->way == WAY_CGI && has_other_member(group, user));
}

/* Returns whether the user, instead of root, should own the files: the user already owns the
 * configuration, or has no private group. */
static bool user_owns(const struct setup *s, uid_t user)
{
    struct stat st;

    return (stat(s->conf, &st) == 0 && st.st_uid == user) || setup_group_is_shared(s, s->user);
}

/* A new private file is for those who can read the configuration, or else for the programs' user.
 */
static void choose_private_readers(const struct setup *s, struct readers *readers)
{
    const struct passwd *user;

    if (private_readers_of(s, s->conf, readers))
        return;
    user = s->root ? getpwnam(s->user) : NULL;
    if (user == NULL) {
        *readers = (struct readers){.user = (uid_t)-1, .group = (gid_t)-1, .mode = 0600};
        return;
    }
    *readers = (struct readers){.user = user->pw_uid, .group = user->pw_gid, .mode = 0600};
    if (!user_owns(s, readers->user))
        *readers = (struct readers){.user = 0, .group = readers->group, .mode = 0640};
}

/* A host may give files a group that their owner is not in. That matters only if it has other
 * permissions than everybody. */
static bool set_owner(int fd, const struct readers *readers)
{
    const bool group_matters = ((readers->mode >> 3 ^ readers->mode) & 07) != 0;

    return fchown(fd, readers->user, readers->group) == 0 ||
           (!group_matters && fchown(fd, readers->user, (gid_t)-1) == 0);
}

static bool fill(int fd, const struct buf *text, const struct readers *readers)
{
    size_t done = 0;
    ssize_t wrote = 0;

    if (!set_owner(fd, readers))
        return false;
    if (readers->acl_len > 0 &&
        fsetxattr(fd, ACL_ATTRIBUTE, readers->acl, (size_t)readers->acl_len, 0) != 0)
        return false;
    if (fchmod(fd, readers->mode) != 0)
        return false;
    while (done < text->len && (wrote = write(fd, text->data + done, text->len - done)) > 0)
        done += (size_t)wrote;
    return done == text->len && fsync(fd) == 0;
}

static enum status replace(const struct setup *s, const char *path, const struct buf *text,
                           const struct readers *readers)
{
    char fresh[PATH_MAX + 2 * sizeof(SETUP_TEMPORARY)];
    bool filled;
    int fd;

    if (buf_failed(text))
        return ST_NOMEM;
    snprintf(fresh, sizeof(fresh), "%s" SETUP_TEMPORARY, path);
    unlink(fresh); /* left by a setup that was killed */
    fd = open(fresh, O_WRONLY | O_CREAT | O_EXCL | O_NOFOLLOW | O_CLOEXEC, 0600);
    filled = fd >= 0 && fill(fd, text, readers);
    if (fd >= 0)
        close(fd);
    if (filled && rename(fresh, path) == 0)
        return ST_OK;
    (void)cmd_fail(ST_IO, "%s cannot be written: %s%s", path, strerror(errno),
                   (errno == EACCES || errno == EPERM) && !s->root ? "; run the command with sudo"
                                                                   : "");
    unlink(fresh);
    return ST_IO;
}

/* A configuration without secrets may be world-readable. An empty one is about to get the
 * database's password. */
enum status setup_write_conf(const struct setup *s, const struct buf *text)
{
    struct readers readers;
    struct stat st;

    if (stat(s->conf, &st) != 0 || st.st_size == 0 || !readers_of(s->conf, &readers) ||
        excludes_services(s, &readers))
        choose_private_readers(s, &readers);
    return replace(s, s->conf, text, &readers);
}

enum status setup_write_secret(const struct setup *s, const char *path, const char *model,
                               const struct buf *text)
{
    struct readers readers;

    if (!private_readers_of(s, model, &readers))
        choose_private_readers(s, &readers);
    readers.mode &= ~(mode_t)S_IWOTH;
    return replace(s, path, text, &readers);
}

enum status setup_write(const struct setup *s, const char *path, const struct buf *text,
                        gid_t group, mode_t mode)
{
    char directory[CONF_PATH_MAX];
    struct readers readers;

    snprintf(directory, sizeof(directory), "%s", path);
    mkdir(dirname(directory), 0755); /* replace reports a failure */
    if (!readers_of(path, &readers))
        readers = (struct readers){.user = (uid_t)-1, .group = group, .mode = mode};
    return replace(s, path, text, &readers);
}

enum status setup_write_public(const struct setup *s, const char *path, const struct buf *text)
{
    return setup_write(s, path, text, (gid_t)-1, 0644);
}
