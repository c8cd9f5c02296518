#include "cli/as_user.h"

#include "cli/cmd.h"
#include "common/user.h"
#include "conf/conf.h"

#include <pwd.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static char **arguments;
static const char *config; /* NULL: the default file */

void as_user_init(char **argv)
{
    arguments = argv;
}

void as_user_config(const char *path)
{
    config = path;
}

/* A copy of the configuration belongs to root's group. Nothing then shows who the services' user
 * is, so this applies only to the file and the user of a usual installation. */
static bool has_lost_group(const char *path)
{
    struct stat st;

    return geteuid() == 0 && strcmp(path, "/etc/hookonce.conf") == 0 && stat(path, &st) == 0 &&
           st.st_uid == 0 && st.st_gid == 0 && getpwnam(USER_OF_SERVICES) != NULL;
}

static void warn_of_group(const char *path)
{
    cmd_warn("warning: %s lacks the services' group. Run sudo chgrp " USER_OF_SERVICES " %s && "
             "sudo chmod 640 %s, and then sudo hookonce config, which checks the secrets' files",
             path, path, path);
}

void as_user_again(void)
{
    char found[CONF_PATH_MAX], name[USER_NAME_MAX];
    const char *path;

    if (arguments == NULL || geteuid() != 0)
        return;
    path = conf_choose(config, found);
    if (has_lost_group(path))
        warn_of_group(path);
    if (!user_of_file(path, name))
        return;
    fflush(stdout);
    if (user_become(name))
        execv("/proc/self/exe", arguments);
}

void as_user_check_group(void)
{
    char found[CONF_PATH_MAX];
    const char *path = conf_choose(config, found);

    if (has_lost_group(path) && !user_can_read(USER_OF_SERVICES, path))
        warn_of_group(path);
}
