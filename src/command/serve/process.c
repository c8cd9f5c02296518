#include "process.h"

#include "common/stop.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

/* GCC's analyzer takes a descriptor that is left for the next program for a leak. */
#if __GNUC__ >= 13
#pragma GCC diagnostic ignored "-Wanalyzer-fd-leak"
#endif

extern char **environ;

enum { FIRST_SOCKET_FD = 3, FIRST_SPARE_FD = FIRST_SOCKET_FD + PROCESS_SOCKETS_MAX };

bool process_find(const char *name, const char *directories, char path[CONF_PATH_MAX])
{
    for (const char *at = directories; at != NULL && *at != '\0'; at += *at == ':') {
        int len = (int)strcspn(at, ":");

        if (at[0] == '/' &&
            snprintf(path, CONF_PATH_MAX, "%.*s/%s", len, at, name) < CONF_PATH_MAX &&
            access(path, X_OK) == 0)
            return true;
        at += len;
    }
    return false;
}

static bool redirect(int from, int to)
{
    int fd = from != 0 ? from : open("/dev/null", O_RDWR);
    bool done = fd >= 0 && dup2(fd, to) == to;

    if (from == 0 && fd >= 0)
        close(fd);
    return done;
}

static bool set_number(const char *variable, long number)
{
    char text[24];

    snprintf(text, sizeof(text), "%ld", number);
    return setenv(variable, text, 1) == 0;
}

/* The sockets are copied first, because one may occupy the place of another. */
static bool pass_sockets(const struct process *p)
{
    int copies[PROCESS_SOCKETS_MAX] = {0};

    for (int i = 0; i < p->socket_count; i++)
        copies[i] = fcntl(p->sockets[i], F_DUPFD_CLOEXEC, FIRST_SPARE_FD);
    for (int i = 0; i < p->socket_count; i++) {
        if (!redirect(copies[i], FIRST_SOCKET_FD + i))
            return false;
    }
    return set_number("LISTEN_FDS", p->socket_count) && set_number("LISTEN_PID", getpid());
}

static bool pass_files(const struct state *state, const struct process *p)
{
    if (p->server &&
        (chdir(state->directory) != 0 || fcntl(state->servers_fd, F_DUPFD, FIRST_SPARE_FD) < 0))
        return false;
    return redirect(p->input, STDIN_FILENO) && redirect(p->output, STDOUT_FILENO) &&
           (p->errors == 0 || redirect(p->errors, STDERR_FILENO)) &&
           (p->socket_count == 0 || pass_sockets(p));
}

/* Returns only after a failure. The program is opened first, because it may be below root's home.
 */
static void execute(const struct state *state, const struct process *p, pid_t parent)
{
    char *const *argv = (char *const *)p->argv;
    int program = open(argv[0], O_RDONLY | O_CLOEXEC);

    if (program < 0)
        return;
    /* Changing the user would clear the signal for the parent's death. */
    if ((state->user[0] == '\0' || user_become(state->user)) &&
        prctl(PR_SET_PDEATHSIG, p->orphan_signal != 0 ? p->orphan_signal : SIGTERM) == 0 &&
        getppid() == parent) {
        execv(argv[0], argv);
        fexecve(program, argv, environ);
    }
    close(program);
}

pid_t process_start(const struct state *state, const struct process *process)
{
    pid_t parent = getpid(), pid;

    fflush(stdout);
    pid = fork();
    if (pid > 0)
        return pid;
    if (pid == 0) {
        setsid();
        stop_reset_signals();
        if (pass_files(state, process))
            execute(state, process, parent);
    }
    (void)cmd_fail(ST_IO, "cannot start %s: %s", process->argv[0], strerror(errno));
    if (pid == 0)
        _exit(127);
    return 0;
}

bool process_run(const struct state *state, const struct process *process)
{
    pid_t pid = process_start(state, process);
    int code;

    return pid != 0 && waitpid(pid, &code, 0) == pid && code == 0;
}
