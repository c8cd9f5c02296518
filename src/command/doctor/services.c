/* Whether the web server and hookonce's units run, and will after a reboot. */
#include "doctor.h"

#include "command/setup/servers.h"
#include "command/setup/service.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

/* Each unit, and what shows that it is in use. */
static const struct {
    const char *name, *running;
} units[] = {
    {"postgresql", SERVICE_CLUSTERS},
    {"hookonce-fcgi.socket", "hookonce-fcgi.socket"},
    {"hookonce-page.socket", "hookonce-page.socket"},
    {"hookonce-worker", "hookonce-worker"},
    {"hookonce-dispatch", "hookonce-dispatch"},
    {"hookonce-drain.timer", "hookonce-drain.timer"},
    {"hookonce-purge.timer", "hookonce-purge.timer"},
    {"hookonce-check.timer", "hookonce-check.timer"},
};

static void fail_stopped(struct doctor *d, const struct web_server *server)
{
    doctor_say(d, DOCTOR_FAILED, "web server",
               "%s is not running, so no delivery arrives: sudo systemctl enable --now %s",
               server->unit, server->unit);
}

static void fail_disabled(struct doctor *d, const char *check, const char *unit)
{
    doctor_say(d, DOCTOR_FAILED, check,
               "%s is disabled and will not start after a reboot: sudo systemctl enable %s", unit,
               unit);
}

/* Of the servers that are configured for hookonce, prefers one that runs. */
static const struct web_server *configured_server(void)
{
    const struct web_server *server, *found = NULL;

    for (size_t i = 0; (server = web_server_at(i)) != NULL; i++) {
        if (web_server_is_installed(server) && web_server_has_hookonce(server) &&
            (found == NULL || service_is_running(server->unit)))
            found = server;
    }
    return found;
}

static void check_socket(struct doctor *d, const struct web_server *server,
                         const struct web_snippet *snippet, const char *socket, const char *unit)
{
    if (access(socket, F_OK) != 0 && errno == ENOENT && web_server_uses(server, snippet, socket))
        doctor_say(d, DOCTOR_FAILED, "services",
                   "%s passes requests to %s, which does not exist: sudo systemctl enable --now %s",
                   server->unit, socket, unit);
}

static void check_web_server(struct doctor *d, const struct web_server *configured)
{
    const struct web_server *server = configured != NULL ? configured : web_server_detect();

    if (server == NULL)
        doctor_say(d, DOCTOR_NOTE, "web server", "Apache, lighttpd and nginx are not installed");
    else if (configured == NULL && access(server->responder.file, F_OK) != 0)
        doctor_say(d, DOCTOR_NOTE, "web server",
                   "%s is not set up for hookonce: see guides/install.md", server->unit);
    else if (service_is_stopped(server->unit))
        fail_stopped(d, server);
    else if (service_is_disabled(server->unit))
        fail_disabled(d, "web server", server->unit);
    else if (configured == NULL)
        doctor_say(d, DOCTOR_NOTE, "web server",
                   "the configuration of %s does not mention hookonce: %s, then reload it",
                   server->unit, server->responder.enable);
    else if (service_is_running(server->unit))
        doctor_say(d, DOCTOR_OK, "web server", "%s is running and enabled", server->unit);
    else
        doctor_say(d, DOCTOR_NOTE, "web server", "systemd did not report its state: use sudo");
}

void doctor_services(struct doctor *d, const char *path)
{
    const struct web_server *server;

    if (!service_has_systemd() || strncmp(path, "/etc/", strlen("/etc/")) != 0)
        return;
    server = configured_server();
    check_web_server(d, server);
    if (server != NULL) {
        check_socket(d, server, &server->responder, "/run/hookonce/hookonce.sock",
                     "hookonce-fcgi.socket");
        check_socket(d, server, &server->dashboard, "/run/hookonce/page.sock",
                     "hookonce-page.socket");
    }
    for (size_t i = 0; i < ARRAY_LEN(units); i++) {
        if (service_is_running(units[i].running) && service_is_disabled(units[i].name))
            fail_disabled(d, "services", units[i].name);
    }
}
