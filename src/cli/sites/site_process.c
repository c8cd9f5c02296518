#include "site_process.h"

#include "cli/as_user.h"
#include "cli/cmd.h"
#include "common/clock.h"
#include "common/compiler.h"
#include "common/confine.h"
#include "common/log.h"
#include "common/status.h"
#include "common/trusted_path.h"
#include "common/user.h"
#include "conf/site_file.h"
#include "site_output.h"
#include "site_wake.h"

#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <limits.h>
#include <linux/keyctl.h>
#include <pwd.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

enum { NO_GROUP = 65534 };

extern char **environ;

/* Returns the user that a site runs as: the owner of its file. As in as_user.h, a file that root
 * owns and a user's own group can read is meant for that user. */
static uid_t user_for(const char *path, const struct stat *file)
{
    char name[USER_NAME_MAX];
    const struct passwd *user = NULL;

    if (file->st_uid == 0 && (file->st_mode & S_IRGRP) != 0 && user_of_file(path, name))
        user = getpwnam(name);
    return user != NULL ? user->pw_uid : file->st_uid;
}

/* Keeps only variables that hold no secret, and overwrites the others in memory. */
static bool reset_environment(void)
{
    static const char *const kept[] = {"JOURNAL_STREAM", "SSL_CERT_FILE", "SUDO_USER", "TZ"};
    char values[ARRAY_LEN(kept)][PATH_MAX];
    bool good;

    for (size_t i = 0; i < ARRAY_LEN(kept); i++) {
        const char *value = getenv(kept[i]);

        snprintf(values[i], sizeof(values[i]), "%s", value != NULL ? value : "");
    }
    for (char **variable = environ; variable != NULL && *variable != NULL; variable++)
        explicit_bzero(*variable, strlen(*variable));
    good = clearenv() == 0;
    for (size_t i = 0; i < ARRAY_LEN(kept); i++)
        good = good && (values[i][0] == '\0' || setenv(kept[i], values[i], 1) == 0);
    return good;
}

/* A uid without an account gets no group: the file's group need not be one of its owner's. */
static bool set_ids(uid_t uid)
{
    const struct passwd *user = getpwuid(uid);
    char name[LOGIN_NAME_MAX];

    if (user == NULL)
        return setenv("HOME", "/nonexistent", 1) == 0 && setgroups(0, NULL) == 0 &&
               setgid(NO_GROUP) == 0 && setuid(uid) == 0;
    snprintf(name, sizeof(name), "%s", user->pw_name);
    return user_become(name);
}

static enum status drop_privileges(uid_t uid)
{
    (void)syscall(SYS_keyctl, KEYCTL_JOIN_SESSION_KEYRING, NULL); /* leaves root's keys behind */
    if (!reset_environment() || chdir("/") != 0 || !set_ids(uid) || geteuid() != uid ||
        setuid(0) == 0)
        return cmd_fail(ST_CONF, "cannot switch to uid %ld: %s", (long)uid, strerror(errno));
    disable_core_dumps(); /* setuid resets it */
    return ST_OK;
}

/* Switches to the user that the site runs as. path is absolute. After ST_OK, nobody who can change
 * the file or where its path leads has fewer privileges than this process, so the path can be
 * opened without a race. Failures are reported on stderr, and the process must then exit. */
static enum status become_site_user(const char *path)
{
    uid_t self = geteuid(), user;
    char why[TRUSTED_PATH_WHY_MAX];
    struct stat file;

    if (stat(path, &file) != 0)
        return cmd_fail(ST_CONF, "%s cannot be read: %s", path, strerror(errno));
    if (!S_ISREG(file.st_mode))
        return cmd_fail(ST_CONF, "%s is not a regular file", path);
    if (self != 0 && file.st_uid != 0 && file.st_uid != self)
        return cmd_fail(ST_CONF, "%s belongs to uid %ld: run the command as that user or as root",
                        path, (long)file.st_uid);
    user = self == 0 ? user_for(path, &file) : self;
    if (!trusted_path(path, user, why))
        return cmd_fail(ST_CONF, "%s", why);
    return user != self ? drop_privileges(user) : ST_OK;
}

enum { REPORT_FD = SITE_REPORTS + 1, WAKE_FD, LAST_READS_MAX = 1024 };

/* A child's message to the parent. It is smaller than PIPE_BUF, so it arrives in one piece. It has
 * only integers, because the child is untrusted and may send any bytes. */
struct report {
    int phase, limit_ms;
    int status, skipped, worked, more, next_ms, moved;
};

static bool send_report(const struct report *report)
{
    return write(REPORT_FD, report, sizeof(*report)) == (ssize_t)sizeof(*report);
}

void site_progress(enum site_phase phase, int limit_ms)
{
    send_report(&(struct report){.phase = (int)phase, .limit_ms = limit_ms});
}

static void close_from(int first)
{
#ifdef SYS_close_range
    if (syscall(SYS_close_range, first, ~0U, 0) == 0)
        return;
#endif
    for (long fd = sysconf(_SC_OPEN_MAX) - 1; fd >= first; fd--)
        close((int)fd);
}

/* Makes log_mark prefix each line of stderr with its level. */
static bool mark_levels(void)
{
    char stream[48];
    struct stat st;

    if (fstat(STDERR_FILENO, &st) != 0)
        return false;
    snprintf(stream, sizeof(stream), "%lu:%lu", (unsigned long)st.st_dev, (unsigned long)st.st_ino);
    return setenv("JOURNAL_STREAM", stream, 1) == 0;
}

/* Leaves the child none of the operator's descriptors, and no controlling terminal. Moves the
 * site's socket to WAKE_FD. */
static bool isolate(const int ends[SITE_PIPES], int *wake_fd)
{
    static int own[SITE_PIPES]; /* static, or gcc 14's analyzer reports a leak */
    sigset_t none;

    for (int i = 0; i < SITE_PIPES; i++) {
        own[i] = dup2(ends[i], i + 1);
        if (own[i] < 0)
            return false;
    }
    if (*wake_fd >= 0)
        *wake_fd = dup2(*wake_fd, WAKE_FD);
    if (*wake_fd >= 0 && fcntl(WAKE_FD, F_SETFD, FD_CLOEXEC) != 0)
        return false;
    close_from(*wake_fd >= 0 ? WAKE_FD + 1 : WAKE_FD);
    site_wake_restore_limit();
    signal(SIGTERM, SIG_DFL);
    sigemptyset(&none);
    return freopen("/dev/null", "r", stdin) != NULL && setsid() >= 0 && mark_levels() &&
           fcntl(REPORT_FD, F_SETFD, FD_CLOEXEC) == 0 && sigprocmask(SIG_SETMASK, &none, NULL) == 0;
}

static _Noreturn void run_child(const int ends[SITE_PIPES], pid_t parent,
                                const struct site_plan *plan, const struct site_turn *turn)
{
    struct site_turn own = *turn;
    struct site_result r = {0};

    if (!isolate(ends, &own.wake_fd))
        _exit(EXIT_FAILURE);
    as_user_init(NULL); /* it would run the whole directory again */
    site_file_use_directory();
    r.status = become_site_user(turn->path);
    prctl(PR_SET_PDEATHSIG, SIGTERM); /* setuid clears it */
    if (r.status == ST_OK && getppid() == parent)
        r.status = plan->run(plan->self, &own, &r);
    fflush(stdout);
    send_report(&(struct report){SITE_DONE, SITE_CONNECT_MS, (int)r.status, r.skipped, r.worked,
                                 r.more, r.next_ms, r.moved});
    _exit(EXIT_SUCCESS);
}

void site_process_prepare(void)
{
    char why[DB_WHY_MAX];
    gid_t group;
    int count = 1;

    db_readable("dbname=postgres", why);
    (void)getpwuid((uid_t)-2); /* a miss loads every module of the name service */
    (void)getgrouplist("root", 0, &group, &count);
}

/* GCC's analyzer assumes that pipe can return a negative descriptor. */
#pragma GCC diagnostic push
#if __GNUC__ >= 13
#pragma GCC diagnostic ignored "-Wanalyzer-fd-leak"
#endif
static void close_all(int fds[SITE_PIPES])
{
    for (int i = 0; i < SITE_PIPES; i++) {
        if (fds[i] >= 0)
            close(fds[i]);
        fds[i] = -1;
    }
}
#pragma GCC diagnostic pop

static bool open_pipes(int ours[SITE_PIPES], int theirs[SITE_PIPES])
{
    bool good = true;

    for (int i = 0; i < SITE_PIPES; i++) {
        int ends[2] = {-1, -1};

        good = good && pipe(ends) == 0 && fcntl(ends[0], F_SETFL, O_NONBLOCK) == 0;
        ours[i] = ends[0];
        theirs[i] = ends[1];
    }
    return good;
}

bool site_process_start(struct site_process *p, const struct site_plan *plan,
                        const struct site_turn *turn)
{
    pid_t parent = getpid();
    int ends[SITE_PIPES], error;

    site_output_free(p->site->output);
    p->site->output = site_output_new();
    if (p->site->output == NULL)
        return false;
    p->pid = open_pipes(p->pipes, ends) ? fork() : -1;
    if (p->pid == 0)
        run_child(ends, parent, plan, turn);
    error = errno;
    close_all(ends);
    if (p->pid < 0)
        close_all(p->pipes);
    p->started = p->phase_since = clock_ms();
    p->kill_at = p->started + plan->start_ms;
    errno = error;
    return p->pid > 0;
}

static long read_report(struct site_process *p)
{
    struct report r;
    ssize_t got = read(p->pipes[SITE_REPORTS], &r, sizeof(r));

    if (got != (ssize_t)sizeof(r) || r.phase < 0 || r.phase > SITE_DONE || r.status < 0 ||
        r.status >= ST_COUNT)
        return got;
    if (r.phase != (int)p->phase) {
        p->lasted_ms[p->phase] = clock_ms() - p->phase_since;
        p->phase_since = clock_ms();
    }
    p->phase = (enum site_phase)r.phase;
    p->kill_at = r.limit_ms > 0 ? clock_ms() + r.limit_ms : INT64_MAX;
    p->result = (struct site_result){(enum status)r.status, r.skipped != 0, r.worked != 0,
                                     r.more != 0,           r.next_ms,      r.moved != 0};
    return got;
}

bool site_process_read(struct site_process *p, int pipe)
{
    int fd = p->pipes[pipe];
    long got;

    if (fd < 0)
        return false;
    if (pipe == SITE_REPORTS)
        got = read_report(p);
    else
        got = pipe == SITE_STDOUT ? site_read_stdout(p->site, fd) : site_read_stderr(p->site, fd);
    if (got == 0) {
        close(fd);
        p->pipes[pipe] = -1;
    }
    return got > 0;
}

void site_process_stop(struct site_process *p)
{
    if (p->stopped_at != 0)
        return;
    p->stopped_at = clock_ms();
    kill(p->pid, SIGTERM);
}

void site_process_kill(struct site_process *p)
{
    p->killed = true;
    p->kill_at = INT64_MAX;
    kill(p->pid, SIGKILL);
}

/* Sets the result of a process that ended without reporting one, and logs why. */
static void explain_end(struct site_process *p, int code)
{
    int sig = WIFSIGNALED(code) ? WTERMSIG(code) : 0;
    char text[128];

    p->result = (struct site_result){.more = sig == SIGTERM && p->stopped_at != 0};
    if (p->result.more)
        return;
    p->result.status = ST_INTERNAL;
    if (p->killed)
        snprintf(text, sizeof(text), "the site's process stopped responding and was killed");
    else if (sig != 0)
        snprintf(text, sizeof(text), "the site's process was terminated by signal %d", sig);
    else
        snprintf(text, sizeof(text), "the site's process exited with code %d", WEXITSTATUS(code));
    site_log(p->site, LOG_ERR, text);
}

void site_process_ended(struct site_process *p, int code)
{
    for (int pipe = 0; pipe < SITE_PIPES; pipe++) {
        for (int n = 0; n < LAST_READS_MAX && site_process_read(p, pipe); n++)
            continue; /* bounded: a descendant may still be writing */
    }
    close_all(p->pipes);
    if (p->phase != SITE_DONE) {
        explain_end(p, code);
    } else if (site_output_truncated(p->site->output)) {
        p->result.status = ST_IO;
        site_log(p->site, LOG_ERR, "the output is too large: run the command for this site alone");
    }
    site_output_trim(p->site->output);
}
