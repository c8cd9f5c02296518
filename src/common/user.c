#include "common/user.h"

#include <errno.h>
#include <grp.h>
#include <limits.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

bool user_of_file(const char *path, char name[USER_NAME_MAX])
{
    const struct passwd *owner = NULL;
    const struct group *group;
    struct stat st;

    if (stat(path, &st) != 0)
        return false;
    if (st.st_uid != 0) {
        owner = getpwuid(st.st_uid);
    } else if (st.st_gid != 0) {
        group = getgrgid(st.st_gid);
        owner = group == NULL ? NULL : getpwnam(group->gr_name);
    }
    return owner != NULL && snprintf(name, USER_NAME_MAX, "%s", owner->pw_name) < USER_NAME_MAX;
}

bool user_become(const char *name)
{
    const struct passwd *user = getpwnam(name);

    return user != NULL && setenv("HOME", user->pw_dir, 1) == 0 &&
           initgroups(name, user->pw_gid) == 0 && setgid(user->pw_gid) == 0 &&
           setuid(user->pw_uid) == 0;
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
