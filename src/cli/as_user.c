#include "cli/as_user.h"

#include "cli/cmd.h"
#include "cli/named_files.h"
#include "common/user.h"
#include "conf/conf.h"

#include <grp.h>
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

/* Returns the group of the services' user, if that user cannot read the configuration; else NULL.
 * A file that has another user is only reported while the responder runs as a service. Otherwise
 * the web server may run it as that user, whom another group would lock out. */
static const struct group *find_missing_group(const char *path)
{
    char name[USER_NAME_MAX];
    const struct passwd *user;

    if (geteuid() != 0 || strcmp(path, "/etc/hookonce.conf") != 0)
        return NULL;
    if (user_of_file(path, name) && (access(SERVICES_SOCKET, F_OK) != 0 || !user_of_services(name)))
        return NULL;
    if (!user_of_services(name))
        snprintf(name, sizeof(name), "hookonce");
    if (access(path, F_OK) != 0 || user_can_read(name, path))
        return NULL;
    user = getpwnam(name);
    return user != NULL ? getgrgid(user->pw_gid) : NULL;
}

bool as_user_check_group(void)
{
    char found[CONF_PATH_MAX];
    const char *path = conf_choose(config, found);
    const struct group *group = find_missing_group(path);

    if (group != NULL)
        cmd_warn("warning: %s lacks the services' group. Run sudo chgrp %s %s && sudo chmod 640 "
                 "%s, and then sudo hookonce config, which checks the secrets' files",
                 path, group->gr_name, path, path);
    return group != NULL;
}

/* The user cannot be known, so the advice takes away nobody's access. */
void as_user_explain_denial(void)
{
    char found[CONF_PATH_MAX], name[USER_NAME_MAX];
    const char *path = conf_choose(config, found);
    struct stat st;

    if (arguments == NULL || geteuid() != 0 || stat(path, &st) != 0 || !S_ISREG(st.st_mode) ||
        st.st_uid != 0 || user_of_file(path, name) || find_missing_group(path) != NULL)
        return;
    cmd_warn("%s belongs to root, so the command cannot tell which user has the database role. Run "
             "it with sudo -u USER, usually hookonce, or give the file that user's group: sudo "
             "chgrp USER %s && sudo chmod g+r %s",
             path, path, path);
}

void as_user_again(void)
{
    char found[CONF_PATH_MAX], name[USER_NAME_MAX];
    const char *path;

    if (arguments == NULL || geteuid() != 0)
        return;
    path = conf_choose(config, found);
    if (!user_of_file(path, name)) {
        as_user_check_group();
        return;
    }
    fflush(stdout);
    if (named_files_hand_over(name) && user_become(name))
        execv("/proc/self/exe", arguments);
}
