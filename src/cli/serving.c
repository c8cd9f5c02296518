#include "cli/serving.h"

#include "cli/cmd.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

bool serving_directory(char path[CONF_PATH_MAX])
{
    const char *base = getenv("XDG_STATE_HOME"), *rest = "hookonce";

    if (base == NULL || base[0] != '/') {
        /* Root's servers run as another user, who cannot enter root's home. */
        base = geteuid() == 0 ? "/var/lib" : getenv("HOME");
        rest = geteuid() == 0 ? "hookonce-serve" : ".local/state/hookonce";
    }
    return base != NULL && base[0] == '/' &&
           snprintf(path, CONF_PATH_MAX, "%s/%s", base, rest) < CONF_PATH_MAX;
}

static int open_record(const char *directory, int flags)
{
    char path[CONF_PATH_MAX + 16];

    snprintf(path, sizeof(path), "%s/serve.lock", directory);
    return open(path, flags | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK, 0600);
}

static bool is_locked(int fd, pid_t *by)
{
    struct flock lock = {.l_type = F_RDLCK};
    bool locked = fcntl(fd, F_GETLK, &lock) == 0 && lock.l_type != F_UNLCK;

    *by = lock.l_pid;
    return locked;
}

int serving_lock(const char *directory)
{
    struct flock lock = {.l_type = F_WRLCK};
    int fd = open_record(directory, O_RDWR | O_CREAT);
    pid_t other;

    if (fd >= 0 && fcntl(fd, F_SETLK, &lock) == 0 && ftruncate(fd, 0) == 0)
        return fd;
    if (fd >= 0 && is_locked(fd, &other))
        (void)cmd_fail(ST_IO,
                       "serve is already running as process %ld: stop it, or set XDG_STATE_HOME to "
                       "another directory for a second one",
                       (long)other);
    else
        (void)cmd_fail(ST_IO, "cannot lock %s: %s", directory, strerror(errno));
    if (fd >= 0)
        close(fd);
    return -1;
}

bool serving_publish(int fd, const struct serving *serving)
{
    return pwrite(fd, serving, sizeof(*serving), 0) == sizeof(*serving);
}

static bool find_running(struct serving *serving)
{
    char directory[CONF_PATH_MAX];
    int fd = serving_directory(directory) ? open_record(directory, O_RDONLY) : -1;
    struct stat st;
    pid_t pid;
    bool found;

    if (fd < 0)
        return false;
    found = fstat(fd, &st) == 0 && st.st_uid == geteuid() && st.st_size == sizeof(*serving) &&
            is_locked(fd, &pid) && read(fd, serving, sizeof(*serving)) == sizeof(*serving);
    close(fd);
    return found;
}

bool serving_applies(const struct serving *serving, const char *config)
{
    static const struct conf_lookup lookup = {.need = CONF_NO_SECRETS};
    char found[CONF_PATH_MAX];
    struct stat own, served;

    if (config == NULL) {
        conf_find(&lookup, found);
        config = found;
    }
    if (config[0] == '\0')
        return conf_variable(&lookup, "DATABASE_URL") == NULL;
    return stat(config, &own) == 0 && stat(serving->conf, &served) == 0 &&
           own.st_dev == served.st_dev && own.st_ino == served.st_ino;
}

void serving_export(const struct serving *serving)
{
    setenv("HOOKONCE_CONF", serving->conf, 1);
    setenv(CONF_SERVE_URL, serving->url, 1);
}

void serving_adopt(const char *config)
{
    struct serving serving;

    if (find_running(&serving) && serving_applies(&serving, config))
        serving_export(&serving);
}
