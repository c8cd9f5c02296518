#include "common/user.h"

#include <errno.h>
#include <grp.h>
#include <limits.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

static bool copy_name(const struct passwd *user, char name[USER_NAME_MAX])
{
    return user != NULL && snprintf(name, USER_NAME_MAX, "%s", user->pw_name) < USER_NAME_MAX;
}

bool user_of_services(char name[USER_NAME_MAX])
{
    struct stat st;

    return stat(SERVICES_STATE, &st) == 0 && st.st_uid != 0 && copy_name(getpwuid(st.st_uid), name);
}

static bool user_by_owner(const struct stat *st, char name[USER_NAME_MAX])
{
    const struct group *group;

    if (st->st_uid != 0)
        return copy_name(getpwuid(st->st_uid), name);
    group = st->st_gid != 0 ? getgrgid(st->st_gid) : NULL;
    return group != NULL && copy_name(getpwnam(group->gr_name), name);
}

/* That the services can read a world-readable file says less than its owner does. */
bool user_of_file(const char *path, char name[USER_NAME_MAX])
{
    struct stat st;

    if (stat(path, &st) != 0)
        return false;
    if ((st.st_mode & S_IROTH) != 0 && user_by_owner(&st, name))
        return true;
    if (geteuid() == 0 && strcmp(path, "/etc/hookonce.conf") == 0 && user_of_services(name) &&
        user_can_read(name, path))
        return true;
    return user_by_owner(&st, name);
}

bool user_become(const char *name)
{
    const struct passwd *user = getpwnam(name);

    return user != NULL && setenv("HOME", user->pw_dir, 1) == 0 &&
           initgroups(name, user->pw_gid) == 0 && setgid(user->pw_gid) == 0 &&
           setuid(user->pw_uid) == 0;
}

/* mode: as for access(2). A child process makes the test, because it changes its user for good. */
static bool can_access(const char *name, const char *path, int mode)
{
    const pid_t pid = fork();
    int code;

    if (pid == 0)
        _exit(user_become(name) && access(path, mode) == 0 ? 0 : 1);
    return pid > 0 && waitpid(pid, &code, 0) == pid && WIFEXITED(code) && WEXITSTATUS(code) == 0;
}

bool user_can_read(const char *name, const char *path)
{
    return can_access(name, path, R_OK);
}

bool user_can_enter(const char *name, const char *directory)
{
    return can_access(name, directory, X_OK);
}

const char *user_home(void)
{
    static char home[PATH_MAX];
    static uid_t owner;

    if (home[0] == '\0' || owner != geteuid()) {
        const struct passwd *user = getpwuid(owner = geteuid());

        snprintf(home, sizeof(home), "%s", user != NULL ? user->pw_dir : "");
    }
    return home[0] == '/' ? home : NULL;
}

const char *user_name(char name[USER_NAME_MAX])
{
    const int error = errno; /* messages name the user beside strerror(errno) */
    const struct passwd *user = getpwuid(geteuid());

    if (user != NULL)
        snprintf(name, USER_NAME_MAX, "%s", user->pw_name);
    else
        snprintf(name, USER_NAME_MAX, "uid %ld", (long)geteuid());
    errno = error;
    return name;
}
