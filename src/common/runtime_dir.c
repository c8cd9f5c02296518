#include "common/runtime_dir.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

static bool own_below(const char *below, bool create, char path[RUNTIME_DIR_MAX])
{
    struct stat st;

    if (below == NULL || below[0] != '/' ||
        snprintf(path, RUNTIME_DIR_MAX, "%s/hookonce-%u", below, (unsigned)geteuid()) >=
            RUNTIME_DIR_MAX - 40)
        return false;
    if (create && mkdir(path, 0700) != 0 && errno != EEXIST)
        return false;
    return lstat(path, &st) == 0 && S_ISDIR(st.st_mode) && st.st_uid == geteuid() &&
           (st.st_mode & 077) == 0;
}

static bool own_directory(bool create, char path[RUNTIME_DIR_MAX])
{
    return own_below(getenv("TMPDIR"), create, path) || own_below("/var/tmp", create, path) ||
           own_below("/tmp", create, path);
}

bool runtime_dir_make(char path[RUNTIME_DIR_MAX])
{
    return own_directory(true, path);
}

bool runtime_dir_exists(void)
{
    char path[RUNTIME_DIR_MAX];

    return own_directory(false, path);
}
