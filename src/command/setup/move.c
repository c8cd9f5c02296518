/* Gives an installation's files to another user, for setup --start --user. Only what belongs to the
 * previous user changes hands, so the administrator's own choices stay. */
#include "setup.h"

#include "cli/cmd.h"

#include <errno.h>
#include <glob.h>
#include <grp.h>
#include <limits.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define OWN_FILES "/etc/hookonce" /* begins the paths of the configuration's files */

enum { OWNERS_MAX = 48 };

struct account {
    uid_t user;
    gid_t group;
    bool shares_group; /* its group is not named after it, and so may have other members */
};

static bool find_account(const char *name, struct account *account)
{
    const struct passwd *user = getpwnam(name);
    const struct group *group = user != NULL ? getgrgid(user->pw_gid) : NULL;

    if (user != NULL)
        *account = (struct account){user->pw_uid, user->pw_gid,
                                    group == NULL || strcmp(group->gr_name, name) != 0};
    return user != NULL;
}

bool setup_previous_user(const struct setup *s, char name[USER_NAME_MAX])
{
    if (!s->user_given)
        return false;
    return (user_of_services(name) && strcmp(name, s->user) != 0) ||
           (user_of_file(s->conf, name) && strcmp(name, s->user) != 0);
}

static bool is_own_file(const struct setup *s, const char *real_path)
{
    return strcmp(real_path, s->conf) == 0 ||
           strncmp(real_path, OWN_FILES ".", strlen(OWN_FILES ".")) == 0 ||
           strncmp(real_path, OWN_FILES "/", strlen(OWN_FILES "/")) == 0;
}

/* A secret's file elsewhere may be an application's, which must not lose it. */
static enum status check_other_files(const struct setup *s)
{
    const struct conf_lookup lookup = {.need = CONF_ALL_SECRETS};
    char error[CONF_ERROR_MAX], real[PATH_MAX];
    struct conf *conf = NULL;
    const char *path;
    enum status status = conf_load(s->conf, &lookup, &conf, error);

    if (status != ST_OK)
        status = cmd_conf_fail(status, s->conf, error);
    for (int n = 0; status == ST_OK && (path = conf_file_at(conf, n)) != NULL; n++) {
        if (realpath(path, real) != NULL && !is_own_file(s, real) && !user_can_read(s->user, path))
            status = cmd_fail(ST_REFUSED, "the user %s cannot read %s: give it access to that file",
                              s->user, path);
    }
    conf_free(conf);
    return status;
}

enum status setup_check_move(const struct setup *s, const struct conf *conf, const char *previous)
{
    struct setup connecting = *s;
    enum status status = check_other_files(s);

    connecting.database = conf->database;
    if (status == ST_OK)
        status = setup_check_access(&connecting);
    return status == ST_OK ? ST_OK : cmd_fail(status, "the services still run as %s", previous);
}

/* Changes the owners of a file or a tree, where they are as in from. chown follows no link here,
 * because the previous user can write to some of these directories. */
static enum status change_owners(const char *path, const char *from, const char *to)
{
    const char *const argv[] = {"chown", "-RPh", "--from", from, to, "--", path, NULL};

    if (access(path, F_OK) != 0 || setup_run_program(argv) == ST_OK)
        return ST_OK;
    return cmd_fail(ST_IO, "could not give %s to the new user", path);
}

/* A file that was shared with the previous user's group gets the new user's. If others may be in
 * that group, the new user owns the file instead. The logins keep the web server's group. */
static enum status give_file(const char *path, const struct account *old, const struct account *new)
{
    char from[OWNERS_MAX], to[OWNERS_MAX];
    enum status status;

    snprintf(from, sizeof(from), "+%u", old->user);
    snprintf(to, sizeof(to), "+%u", new->user);
    status = change_owners(path, from, to);
    if (status != ST_OK || strcmp(path, WEB_USERS) == 0)
        return status;
    snprintf(from, sizeof(from), ":+%u", old->group);
    if (new->shares_group)
        snprintf(to, sizeof(to), "+%u:+0", new->user);
    else
        snprintf(to, sizeof(to), ":+%u", new->group);
    return change_owners(path, from, to);
}

static enum status give_files(const struct setup *s, const struct account *old,
                              const struct account *new)
{
    enum status status = give_file(s->conf, old, new);
    glob_t files;

    if (status == ST_OK)
        status = give_file(OWN_FILES, old, new);
    if (status != ST_OK || glob(OWN_FILES ".*", 0, NULL, &files) != 0)
        return status;
    for (size_t i = 0; status == ST_OK && i < files.gl_pathc; i++)
        status = give_file(files.gl_pathv[i], old, new);
    globfree(&files);
    return status;
}

/* The previous user may have read the logins through the web server's group. */
static enum status share_logins(const struct setup *s, const struct account *new)
{
    if (access(WEB_USERS, F_OK) != 0 || user_can_read(s->user, WEB_USERS) ||
        chown(WEB_USERS, new->user, (gid_t)-1) == 0)
        return ST_OK;
    return cmd_fail(ST_IO, "cannot give " WEB_USERS " to the user %s: %s", s->user,
                    strerror(errno));
}

/* The owner of the last directory shows who the services' user is. It changes last, so that the
 * next setup repeats an interrupted move. */
static enum status give_state(const struct conf *conf, const struct account *old,
                              const struct account *new)
{
    const char *const paths[] = {conf->spool.path, conf->alerts.state, "/var/log/hookonce",
                                 "/var/lib/hookonce"};
    char from[OWNERS_MAX], to[OWNERS_MAX];
    enum status status = ST_OK;

    snprintf(from, sizeof(from), "+%u", old->user);
    snprintf(to, sizeof(to), "+%u:+%u", new->user, new->group);
    for (size_t i = 0; status == ST_OK && i < ARRAY_LEN(paths); i++) {
        if (paths[i] != NULL)
            status = change_owners(paths[i], from, to);
    }
    return status;
}

enum status setup_move(const struct setup *s, const struct conf *conf, const char *previous)
{
    struct account old, new;
    enum status status;

    if (!find_account(previous, &old) || !find_account(s->user, &new))
        return cmd_fail(ST_INTERNAL, "could not look up the users %s and %s", previous, s->user);
    status = setup_rename_user(s, previous);
    if (status == ST_OK)
        status = give_files(s, &old, &new);
    if (status == ST_OK)
        status = share_logins(s, &new);
    if (status == ST_OK)
        status = give_state(conf, &old, &new);
    if (status != ST_OK)
        return status;
    setup_changed(s, "the services' user from %s to %s", previous, s->user);
    setup_report("note",
                 "if you have granted the role %s privileges for your handlers, the role "
                 "%s needs them too",
                 previous, s->user);
    return ST_OK;
}
