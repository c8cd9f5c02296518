#define _GNU_SOURCE /* struct ucred */
#include "supervisor.h"

#include "common/user.h"
#include "service.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

static const struct part {
    const char *socket;
    const char *unit;     /* that opens the socket under systemd */
    const char *pid_file; /* of the process that opens it under the init script */
} parts[] = {
    {SERVICES_SOCKET, "hookonce-fcgi.socket", "/run/hookonce-responder.pid"},
    {SERVICES_DASHBOARD_SOCKET, "hookonce-page.socket", "/run/hookonce-dashboard.pid"},
};

bool supervisor_has_scripts(void)
{
    return access("/etc/sv/hookonce-responder/run", F_OK) == 0;
}

/* Returns whether a process listens on the socket. *opener: the process that has opened it; 0 if
 * that is unknown, as when the socket's queue is full. */
static bool is_live(const char *path, pid_t *opener)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    struct ucred peer = {0};
    socklen_t len = sizeof(peer);
    const int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    bool live;

    *opener = 0;
    if (fd < 0)
        return false;
    snprintf(address.sun_path, sizeof(address.sun_path), "%s", path);
    live = connect(fd, (struct sockaddr *)&address, sizeof(address)) == 0 || errno == EAGAIN;
    if (live && getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &len) == 0)
        *opener = peer.pid;
    close(fd);
    return live;
}

/* Returns 0 if there is no such file. */
static long read_pid(const char *path)
{
    FILE *file = fopen(path, "re");
    char line[32];
    long pid = 0;

    if (file == NULL)
        return 0;
    if (fgets(line, sizeof(line), file) != NULL)
        pid = strtol(line, NULL, 10);
    fclose(file);
    return pid;
}

static bool is_foreign(const struct part *part)
{
    const long script = read_pid(part->pid_file);
    pid_t opener;

    if (access(part->socket, F_OK) != 0)
        return false;
    if (service_has_systemd()) /* which is process 1, and may tell only root about its units */
        return !service_is_running(part->unit) && is_live(part->socket, &opener) && opener != 1;
    return is_live(part->socket, &opener) && (script == 0 || (opener != 0 && opener != script));
}

const char *supervisor_socket(void)
{
    for (size_t i = 0; i < ARRAY_LEN(parts); i++) {
        if (is_foreign(&parts[i]))
            return parts[i].socket;
    }
    return NULL;
}

bool supervisor_is_in_use(void)
{
    return supervisor_has_scripts() || supervisor_socket() != NULL;
}
