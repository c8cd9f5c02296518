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

static bool is_shared_with_services(const struct stat *st, const struct group *group)
{
    return (st->st_mode & S_IRGRP) != 0 && strcmp(group->gr_name, USER_OF_SERVICES) == 0;
}

bool user_of_file(const char *path, char name[USER_NAME_MAX])
{
    const struct passwd *owner = NULL;
    const struct group *group;
    struct stat st;

    if (stat(path, &st) != 0)
        return false;
    group = st.st_gid != 0 ? getgrgid(st.st_gid) : NULL;
    if (group != NULL && (st.st_uid == 0 || is_shared_with_services(&st, group)))
        owner = getpwnam(group->gr_name);
    if (owner == NULL && st.st_uid != 0)
        owner = getpwuid(st.st_uid);
    return owner != NULL && snprintf(name, USER_NAME_MAX, "%s", owner->pw_name) < USER_NAME_MAX;
}

bool user_become(const char *name)
{
    const struct passwd *user = getpwnam(name);

    return user != NULL && setenv("HOME", user->pw_dir, 1) == 0 &&
           initgroups(name, user->pw_gid) == 0 && setgid(user->pw_gid) == 0 &&
           setuid(user->pw_uid) == 0;
}

bool user_can_read(const char *name, const char *path)
{
    const pid_t pid = fork();
    int code;

    if (pid == 0)
        _exit(user_become(name) && access(path, R_OK) == 0 ? 0 : 1);
    return pid > 0 && waitpid(pid, &code, 0) == pid && WIFEXITED(code) && WEXITSTATUS(code) == 0;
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
