/* The spool directory of a new configuration. */
#include "setup.h"

#include "cli/cmd.h"
#include "common/digest.h"
#include "spool/spool.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* The units' StateDirectory, or what systemd's variable of that name says. */
static const char *state_dir(void)
{
    const char *named = getenv("STATE_DIRECTORY");

    return named != NULL && named[0] == '/' ? named : "/var/lib/hookonce";
}

/* Each configuration gets its own spool, because replay stores into that file's database. */
static void choose_path(const struct setup *s, char path[CONF_PATH_MAX])
{
    if (!s->root)
        snprintf(path, CONF_PATH_MAX, "%.*s.spool", setup_conf_stem(s), s->conf);
    else if (s->named)
        snprintf(path, CONF_PATH_MAX, "%s/spool-%016" PRIx64, state_dir(), digest_quick(s->conf));
    else
        snprintf(path, CONF_PATH_MAX, "%s/spool", state_dir());
}

/* Creates a directory for the programs' user; an existing one is left as it is. */
static bool create_owned(const struct setup *s, const char *path, mode_t mode)
{
    const struct passwd *user = s->root ? getpwnam(s->user) : NULL;
    bool owned;
    int fd;

    if (mkdir(path, mode) != 0)
        return errno == EEXIST;
    fd = open(path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0)
        return false;
    owned = fchmod(fd, mode) == 0 && (user == NULL || fchown(fd, user->pw_uid, user->pw_gid) == 0);
    close(fd);
    return owned;
}

static bool skip_spool(const char *path, const char *why)
{
    (void)cmd_fail(ST_OK, "no spool is configured: %s: %s", path, why);
    return false;
}

static bool create_spool(const struct setup *s, const char *path)
{
    const struct conf_spool conf = {.path = path};
    struct spool spool;
    bool usable;

    if ((s->root && !create_owned(s, state_dir(), 0755)) || !create_owned(s, path, 0700))
        return skip_spool(path, strerror(errno));
    usable = spool_open(&spool, &conf, SPOOL_INSPECT) || skip_spool(path, spool.error);
    spool_close(&spool);
    if (!usable)
        rmdir(path);
    return usable;
}

void setup_spool(const struct setup *s, char path[CONF_PATH_MAX])
{
    choose_path(s, path);
    if (!s->dry && !create_spool(s, path))
        path[0] = '\0';
}
