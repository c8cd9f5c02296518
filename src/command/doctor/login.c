/* Checks that only the dashboard's own login opens it. */
#include "doctor.h"

#include "cli/installed.h"
#include "command/setup/servers.h"
#include "common/user.h"

#include <errno.h>
#include <unistd.h>

void doctor_login(struct doctor *d, const char *path)
{
    const struct web_server *server = web_server_of(path);
    char guide[CONF_PATH_MAX];

    if (server == NULL || !web_server_uses(server, &server->dashboard, WEB_USERS))
        return; /* there is no dashboard, or it has the operator's own login */
    if (!web_server_uses(server, &server->dashboard, "HOOKONCE_USERS"))
        doctor_report(d, DOCTOR_FAILED, "dashboard",
                      "another site's login can open it: run sudo chown hookonce " WEB_USERS
                      ", add %s in %s, and reload %s; see \"Protect the dashboard\" in %s",
                      server->login_lines,
                      access(server->dashboard.file, F_OK) == 0 ? server->dashboard.file
                                                                : "the dashboard's configuration",
                      server->unit, installed_guide("releases/older-upgrades.md", guide));
    else
        d->checks_passwords = web_server_uses(server, &server->dashboard, WEB_DASHBOARD_SOCKET);
}

void doctor_password_file(struct doctor *d)
{
    char user[USER_NAME_MAX];

    if (!d->checks_passwords)
        return;
    if (access(WEB_USERS, R_OK) == 0)
        doctor_report(d, DOCTOR_OK, "dashboard", "only the logins in " WEB_USERS " open it");
    else if (errno == ENOENT)
        doctor_report(d, DOCTOR_NOTE, "dashboard",
                      "it has no login: sudo hookonce setup --login admin");
    else
        doctor_report(d, DOCTOR_FAILED, "dashboard",
                      "it cannot read its logins: sudo chown %s " WEB_USERS, user_name(user));
}
