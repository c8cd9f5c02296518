#define _GNU_SOURCE /* struct ucred */
#include "supervisor.h"

#include "common/fd.h"
#include "common/user.h"
#include "service.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#define RESPONDER_SERVICE "/etc/sv/hookonce-responder"

static const struct part {
    const char *socket;
    const char *unit;     /* that opens the socket under systemd */
    const char *pid_file; /* of the process that opens it under the init script */
} parts[] = {
    {SERVICES_SOCKET, "hookonce-fcgi.socket", "/run/hookonce-responder.pid"},
    {SERVICES_DASHBOARD_SOCKET, "hookonce-page.socket", "/run/hookonce-dashboard.pid"},
};

/* An administrator's own script may have the same name, and come without a dispatcher. */
bool supervisor_has_scripts(void)
{
    FILE *file = fopen(RESPONDER_SERVICE "/run", "re");
    char line[512];
    bool shipped = false;

    if (file == NULL)
        return false;
    while (!shipped && fgets(line, sizeof(line), file) != NULL)
        shipped = strstr(line, "/run-part.sh") != NULL;
    fclose(file);
    return shipped;
}

bool supervisor_knows_scripts(void)
{
    return access("/etc/service/hookonce-responder", F_OK) == 0 ||
           access(RESPONDER_SERVICE "/supervise", F_OK) == 0;
}

/* Connects to a socket, and returns 0 or the errno. *opener: the process that has opened it; 0 if
 * that is unknown. */
static int probe(const char *path, pid_t *opener)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    struct ucred peer = {0};
    socklen_t len = sizeof(peer);
    SCOPED_FD fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);

    *opener = 0;
    if (fd < 0)
        return errno;
    snprintf(address.sun_path, sizeof(address.sun_path), "%s", path);
    if (connect(fd, (struct sockaddr *)&address, sizeof(address)) != 0)
        return errno;
    if (getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &len) == 0)
        *opener = peer.pid;
    return 0;
}

/* Returns whether a process listens on the socket, even if its queue is full. */
static bool is_live(const char *path, pid_t *opener)
{
    const int error = probe(path, opener);

    return error == 0 || error == EAGAIN;
}

bool supervisor_socket_is_stale(const char *path)
{
    pid_t opener;

    return probe(path, &opener) == ECONNREFUSED;
}

bool supervisor_any_socket_is_live(void)
{
    pid_t opener;

    for (size_t i = 0; i < ARRAY_LEN(parts); i++) {
        if (is_live(parts[i].socket, &opener))
            return true;
    }
    return false;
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
    return access(RESPONDER_SERVICE "/run", F_OK) == 0 || supervisor_socket() != NULL;
}
