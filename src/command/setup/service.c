#include "service.h"

#include <fcntl.h>
#include <spawn.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

enum { STATE_MAX = 256, OUTPUT_MAX = 1 << 26 };

extern char **environ;

bool service_has_systemd(void)
{
    return access("/run/systemd/system", F_OK) == 0;
}

static pid_t spawn(const char *const *argv, int output)
{
    posix_spawn_file_actions_t actions;
    pid_t pid = -1;

    if (posix_spawn_file_actions_init(&actions) != 0)
        return -1;
    if (posix_spawn_file_actions_adddup2(&actions, output, STDOUT_FILENO) != 0 ||
        posix_spawn_file_actions_addopen(&actions, STDERR_FILENO, "/dev/null", O_WRONLY, 0) != 0 ||
        posix_spawnp(&pid, argv[0], &actions, NULL, (char *const *)argv, environ) != 0)
        pid = -1;
    posix_spawn_file_actions_destroy(&actions);
    return pid;
}

/* Returns whether a program succeeded. The caller releases output. */
static bool capture(const char *const *argv, struct buf *output)
{
    char part[4096];
    int ends[2], code;
    pid_t pid;

    buf_init(output, OUTPUT_MAX);
    if (pipe(ends) != 0)
        return false;
    pid = spawn(argv, ends[1]);
    close(ends[1]);
    for (ssize_t len; (len = read(ends[0], part, sizeof(part))) > 0;)
        buf_add(output, part, (size_t)len);
    close(ends[0]);
    return pid > 0 && waitpid(pid, &code, 0) == pid && code == 0;
}

/* After su, the PATH may lack the servers' directory. */
bool service_shell(const char *command, struct buf *output)
{
    const char *const argv[] = {"/bin/sh", "-c", "PATH=$PATH:/usr/sbin; eval \"$0\" 2>&1", command,
                                NULL};

    return capture(argv, output);
}

/* Returns whether systemctl succeeded, and writes the first line of its output. */
static bool systemctl(const char *verb, const char *unit, char state[STATE_MAX])
{
    const char *const argv[] = {"systemctl", verb, "--", unit, NULL};
    struct buf output = {0};
    bool succeeded = service_has_systemd() && capture(argv, &output);

    snprintf(state, STATE_MAX, "%s", output.len > 0 ? output.data : "");
    state[strcspn(state, "\n")] = '\0';
    buf_release(&output);
    return succeeded;
}

bool service_is_running(const char *unit)
{
    char state[STATE_MAX];

    return systemctl("is-active", unit, state);
}

bool service_is_stopped(const char *unit)
{
    char state[STATE_MAX];

    return !systemctl("is-active", unit, state) && state[0] != '\0';
}

bool service_is_disabled(const char *unit)
{
    char state[STATE_MAX];

    return !systemctl("is-enabled", unit, state) && strcmp(state, "disabled") == 0;
}

bool service_enable(const char *unit)
{
    char state[STATE_MAX];

    return systemctl("enable", unit, state) && systemctl("start", unit, state);
}
