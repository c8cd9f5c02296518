#include "cli/as_user.h"

#include "common/user.h"
#include "conf/conf.h"

#include <stdio.h>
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

void as_user_again(void)
{
    char found[CONF_PATH_MAX], name[USER_NAME_MAX];
    const char *path;

    if (arguments == NULL || geteuid() != 0)
        return;
    path = conf_choose(config, found);
    if (!user_of_file(path, name))
        return;
    fflush(stdout);
    if (user_become(name))
        execv("/proc/self/exe", arguments);
}
