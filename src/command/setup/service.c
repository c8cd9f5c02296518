#include "service.h"

#include <fcntl.h>
#include <spawn.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

enum { STATE_MAX = 256 };

extern char **environ;

bool service_has_systemd(void)
{
    return access("/run/systemd/system", F_OK) == 0;
}

static pid_t spawn_systemctl(const char *verb, const char *unit, int output)
{
    char *const argv[] = {"systemctl", (char *)verb, "--", (char *)unit, NULL};
    posix_spawn_file_actions_t actions;
    pid_t pid = -1;

    if (posix_spawn_file_actions_init(&actions) != 0)
        return -1;
    if (posix_spawn_file_actions_adddup2(&actions, output, STDOUT_FILENO) != 0 ||
        posix_spawn_file_actions_addopen(&actions, STDERR_FILENO, "/dev/null", O_WRONLY, 0) != 0 ||
        posix_spawnp(&pid, argv[0], &actions, NULL, argv, environ) != 0)
        pid = -1;
    posix_spawn_file_actions_destroy(&actions);
    return pid;
}

/* Returns whether systemctl succeeded, and writes the first line of its output. */
static bool systemctl(const char *verb, const char *unit, char state[STATE_MAX])
{
    int ends[2], code;
    bool succeeded;
    pid_t pid;

    memset(state, 0, STATE_MAX);
    if (!service_has_systemd() || pipe(ends) != 0)
        return false;
    pid = spawn_systemctl(verb, unit, ends[1]);
    close(ends[1]);
    succeeded = pid > 0 && waitpid(pid, &code, 0) == pid && code == 0; /* it prints a few words */
    if (read(ends[0], state, STATE_MAX - 1) > 0)
        state[strcspn(state, "\n")] = '\0';
    close(ends[0]);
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
