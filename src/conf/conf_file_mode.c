/* The one rule for the mode of a file that the configuration names: a secret must not be
 * world-readable. Public keys and certificates may be, unless anybody could also replace them. Any
 * other world-writable file gets only a warning, because an error would stop deliveries. */
#include "common/audience.h"
#include "common/pem.h"
#include "common/user.h"
#include "conf_keys.h"
#include "provider/credential.h"

#include <grp.h>
#include <pwd.h>
#include <string.h>
#include <unistd.h>

#define BLANKS " \t\r\n"

enum conf_holds conf_secret_holds(const struct scheme *scheme)
{
    return credential_is_public(scheme) ? HOLDS_PUBLIC : HOLDS_SECRET_OR_KEY;
}

/* Returns whether a text has only keys that are marked as public: in PEM, or by whpk_. */
static bool has_only_marked_keys(const char *text)
{
    while (*(text += strspn(text, BLANKS)) != '\0') {
        size_t block = pem_span(text);

        if (block == 0 && strncmp(text, "whpk_", strlen("whpk_")) != 0)
            return false;
        text += block > 0 ? block : strcspn(text, "\r\n");
    }
    return true;
}

bool conf_has_private_key(const char *text)
{
    return strstr(text, "PRIVATE KEY-----") != NULL;
}

bool conf_is_public(enum conf_holds holds, const char *text)
{
    if (holds == HOLDS_SECRET || conf_has_private_key(text))
        return false;
    return holds == HOLDS_PUBLIC || has_only_marked_keys(text);
}

const char *conf_mode_problem(const struct stat *st, enum conf_holds holds, const char *text)
{
    if ((st->st_mode & S_IROTH) == 0)
        return NULL;
    if (!conf_is_public(holds, text))
        return conf_has_private_key(text) ? "world-readable, and has a private key"
                                          : "world-readable";
    return (st->st_mode & S_IWOTH) != 0 ? "world-writable" : NULL;
}

bool conf_is_world_writable(const char *path, char warning[CONF_ERROR_MAX])
{
    char absolute[CONF_PATH_MAX];
    struct stat st;

    if (stat(conf_absolute_path(path, absolute) ? absolute : path, &st) != 0 ||
        !S_ISREG(st.st_mode) || (st.st_mode & S_IWOTH) == 0)
        return false;
    snprintf(warning, CONF_ERROR_MAX,
             "the file %.800s is world-writable, so any user can replace its content: chmod o-w it",
             path);
    return true;
}

void conf_note_writable(struct conf_reader *r, int line, const char *path)
{
    char warning[CONF_ERROR_MAX];

    if (path != NULL && conf_is_world_writable(path, warning))
        conf_note(r, line, warning);
}

const char *conf_reader_user(const struct conf_reader *r, char name[USER_NAME_MAX])
{
    if (geteuid() == 0 && r->file != NULL && user_of_file(r->target.conf->source, name))
        return name;
    return user_name(name);
}

/* Writes a file's owner and group as chown takes them. */
static void name_owners(const struct stat *st, char owner[USER_NAME_MAX], char group[USER_NAME_MAX])
{
    const struct passwd *user = getpwuid(st->st_uid);
    const struct group *members = getgrgid(st->st_gid);

    if (user != NULL)
        snprintf(owner, USER_NAME_MAX, "%s", user->pw_name);
    else
        snprintf(owner, USER_NAME_MAX, "%lu", (unsigned long)st->st_uid);
    if (members != NULL)
        snprintf(group, USER_NAME_MAX, "%s", members->gr_name);
    else
        snprintf(group, USER_NAME_MAX, "%lu", (unsigned long)st->st_gid);
}

/* Returns the private mode with which a configuration keeps its intended readers, or 0 if the file
 * does not show who they are. */
static unsigned private_mode(const struct stat *conf)
{
    const bool group_may_only_edit =
        (conf->st_mode & S_IROTH) != 0 && (conf->st_mode & S_IWGRP) != 0;

    if (conf->st_uid == 0 && conf->st_gid != 0 && !group_may_only_edit)
        return 0640;
    if ((conf->st_mode & S_IROTH) != 0)
        return 0;
    return (conf->st_mode & S_IRGRP) != 0 ? 0640 : 0600;
}

/* The services can read the configuration, so they can read a file with its owners and its mode. */
const char *conf_mode_advice(const struct conf_reader *r, const struct stat *st,
                             char advice[CONF_ADVICE_MAX])
{
    char owner[USER_NAME_MAX], group[USER_NAME_MAX];
    struct stat conf = {0};
    const unsigned mode =
        r->file != NULL && fstat(fileno(r->file), &conf) == 0 ? private_mode(&conf) : 0;

    name_owners(mode != 0 ? &conf : st, owner, group);
    if (mode == 0 && audience_get() == AUDIENCE_BROWSER) /* this process is one of the services */
        return st->st_uid == geteuid() ? "set its mode to 600"
                                       : "give it mode 640 and the web server's group";
    if (mode == 0)
        snprintf(advice, CONF_ADVICE_MAX,
                 "chmod 600 it only if the responder runs as %s; otherwise chgrp it to the "
                 "responder's group and chmod 640 it",
                 owner);
    else if (st->st_uid == conf.st_uid && (mode == 0600 || st->st_gid == conf.st_gid))
        snprintf(advice, CONF_ADVICE_MAX, ADVICE("chmod %o it", "set its mode to %o"), mode);
    else
        snprintf(advice, CONF_ADVICE_MAX,
                 ADVICE("chown %s:%s it and chmod %o it",
                        "give it the owner %s, the group %s and mode %o"),
                 owner, group, mode);
    return advice;
}
