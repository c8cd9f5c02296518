#include "setup.h"

#include "cli/cmd.h"
#include "outbox/sink_pool.h"

#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <libgen.h>
#include <pwd.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

static void print_marked(const char *mark, const char *format, va_list args) PRINTF_LIKE(2, 0);

static void print_marked(const char *mark, const char *format, va_list args)
{
    printf("%-14s", mark);
    vprintf(format, args);
    putchar('\n');
    fflush(stdout);
}

void setup_report(const char *mark, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    print_marked(mark, format, args);
    va_end(args);
}

void setup_created(const struct setup *s, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    print_marked(s->dry ? "would create" : "created", format, args);
    va_end(args);
}

void setup_changed(const struct setup *s, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    print_marked(s->dry ? "would change" : "changed", format, args);
    va_end(args);
}

void setup_kept(const char *format, ...)
{
    va_list args;

    va_start(args, format);
    print_marked("exists", format, args);
    va_end(args);
}

enum status setup_run_program(const char *const *argv)
{
    pid_t pid = fork();
    int code;

    if (pid == 0) {
        execvp(argv[0], (char *const *)argv);
        _exit(127);
    }
    return pid > 0 && waitpid(pid, &code, 0) == pid && WIFEXITED(code) && WEXITSTATUS(code) == 0
               ? ST_OK
               : ST_REFUSED;
}

/* The user of a further configuration must not share the keys in that home. */
bool setup_is_service_user(const struct setup *s)
{
    return s->root && (!s->named || strcmp(s->user, "hookonce") == 0);
}

enum status setup_user(const struct setup *s)
{
    const char *const argv[] = {"useradd",
                                "--system",
                                "--user-group",
                                "--no-create-home",
                                "--home-dir",
                                setup_is_service_user(s) ? SINK_SERVICE_HOME : "/nonexistent",
                                "--shell",
                                "/usr/sbin/nologin",
                                "--",
                                s->user,
                                NULL};

    if (getpwnam(s->user) != NULL) {
        setup_kept("the user %s", s->user);
        return ST_OK;
    }
    if (!s->dry && setup_run_program(argv) != ST_OK)
        return cmd_fail(ST_REFUSED, "could not create the user %s: run useradd --system %s",
                        s->user, s->user);
    setup_created(s, "the user %s", s->user);
    return ST_OK;
}

/* Returns whether the user, instead of root, should own the files: the user already owns the
 * configuration, or has no private group. */
static bool user_owns(const struct setup *s, const struct passwd *user)
{
    const struct group *group = getgrgid(user->pw_gid);
    struct stat st;

    return group == NULL || strcmp(group->gr_name, user->pw_name) != 0 ||
           (stat(s->conf, &st) == 0 && st.st_uid == user->pw_uid);
}

/* Writes the text to a new file, and sets its owner and mode. */
static bool fill(int fd, const struct buf *text, struct setup_owner owner)
{
    size_t done = 0;
    ssize_t wrote = 0;

    if (fchown(fd, owner.user, owner.group) != 0 || fchmod(fd, owner.mode) != 0)
        return false;
    while (done < text->len && (wrote = write(fd, text->data + done, text->len - done)) > 0)
        done += (size_t)wrote;
    return done == text->len && fsync(fd) == 0;
}

enum status setup_write_as(const struct setup *s, const char *path, const struct buf *text,
                           struct setup_owner owner)
{
    char fresh[CONF_PATH_MAX + 8];
    bool filled;
    int fd;

    snprintf(fresh, sizeof(fresh), "%s.new", path);
    unlink(fresh); /* left by a setup that was killed */
    fd = open(fresh, O_WRONLY | O_CREAT | O_EXCL | O_NOFOLLOW | O_CLOEXEC, 0600);
    filled = fd >= 0 && fill(fd, text, owner);
    if (fd >= 0)
        close(fd);
    if (filled && rename(fresh, path) == 0)
        return ST_OK;
    (void)cmd_fail(ST_IO, "%s cannot be written: %s%s", path, strerror(errno),
                   errno == EACCES && !s->root ? "; run the command with sudo" : "");
    unlink(fresh);
    return ST_IO;
}

/* A file that is not world-readable gets root as its owner and the user's group or, if user_owns
 * says so, the user as its owner. */
enum status setup_write(const struct setup *s, const char *path, const struct buf *text, int mode)
{
    const struct passwd *user = s->root && (mode & 4) == 0 ? getpwnam(s->user) : NULL;
    struct setup_owner owner = {(uid_t)-1, (gid_t)-1, (mode_t)mode};

    if (user != NULL && user_owns(s, user))
        owner = (struct setup_owner){user->pw_uid, user->pw_gid, owner.mode & 0700};
    else if (user != NULL)
        owner = (struct setup_owner){0, user->pw_gid, owner.mode};
    return setup_write_as(s, path, text, owner);
}

enum status setup_write_public(const struct setup *s, const char *path, const struct buf *text)
{
    char directory[CONF_PATH_MAX];

    snprintf(directory, sizeof(directory), "%s", path);
    mkdir(dirname(directory), 0755); /* setup_write reports a failure */
    return buf_failed(text) ? ST_NOMEM : setup_write(s, path, text, 0644);
}
