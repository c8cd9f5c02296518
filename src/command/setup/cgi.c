/* Chooses between FastCGI and plain CGI. Under plain CGI, the web server starts the programs as its
 * own user, and cron does the periodic work. The responder's snippet is the record of the choice.
 */
#include "setup.h"

#include "cli/cmd.h"
#include "cli/installed.h"
#include "service.h"
#include "supervisor.h"

#include <string.h>
#include <unistd.h>

#define SITES "/etc/hookonce/sites"

static const char *option_of(const struct setup *s)
{
    return s->way == WAY_CGI ? "--cgi" : "--fastcgi";
}

static enum setup_way present_way(const struct setup *s)
{
    if (!s->root || s->named)
        return WAY_SERVICES;
    if (supervisor_is_in_use())
        return WAY_SUPERVISOR;
    return web_server_with_cgi() != NULL ? WAY_CGI : WAY_SERVICES;
}

enum status setup_choose_way(struct setup *s, bool cgi, bool fastcgi)
{
    const bool exists = access(s->conf, F_OK) == 0;
    const enum setup_way present = present_way(s);

    s->way = present;
    if (!cgi && !fastcgi)
        return ST_OK;
    if (cgi && fastcgi)
        return cmd_fail(ST_USAGE, "give either --cgi or --fastcgi");
    if (cgi && setup_start_obstacle(s) != NULL)
        return cmd_fail(ST_USAGE, "--cgi needs %s", setup_start_obstacle(s));
    if (present != WAY_SUPERVISOR)
        s->way = cgi ? WAY_CGI : WAY_SERVICES;
    if (exists && s->start)
        s->choice = CHOICE_SWITCH;
    else if (!exists && !s->named)
        s->choice = CHOICE_FIRST;
    else if (s->way != present)
        return cmd_fail(ST_USAGE, "%s changes how hookonce runs, so it needs --start",
                        option_of(s));
    return ST_OK;
}

bool setup_begins_cgi(const struct setup *s)
{
    return s->way == WAY_CGI && (s->choice == CHOICE_SWITCH || !s->repeats);
}

static enum status check_server(const struct setup *s)
{
    char guide[CONF_PATH_MAX];

    if (s->server != NULL && s->server->cgi.user != NULL)
        return ST_OK;
    return cmd_fail(ST_USAGE,
                    "setup configures plain CGI only for Apache and lighttpd in Debian's layout: "
                    "%s, or see \"Connect a web server\" in %s",
                    s->choice != CHOICE_NONE ? "omit --cgi" : "add --fastcgi --start",
                    installed_guide("deploy/servers.md", guide));
}

/* The change to plain CGI stops the services. */
static enum status check_services_unused(const struct setup *s)
{
    const struct web_server *other = web_server_beside(s->server);

    if (other != NULL)
        return cmd_fail(ST_USAGE, "--cgi would stop the responder that %s uses: stop %s first",
                        other->unit, other->unit);
    if (access(SITES, F_OK) == 0)
        return cmd_fail(ST_USAGE, "--cgi would stop the services of the sites in " SITES);
    return ST_OK;
}

static enum status use_web_user(struct setup *s)
{
    if (s->web_user[0] == '\0')
        return cmd_fail(ST_CONF, "%s does not say which user it runs as: check it with sudo %s",
                        s->server->unit, s->server->test);
    if (s->user_given && strcmp(s->user, s->web_user) != 0)
        return cmd_fail(ST_USAGE, "%s runs CGI programs as %s: omit --user", s->server->unit,
                        s->web_user);
    s->user = s->web_user;
    s->user_given = true;
    return ST_OK;
}

enum status setup_fit_way(struct setup *s)
{
    const bool sets_cgi_up = setup_begins_cgi(s);

    if (sets_cgi_up || (s->way == WAY_CGI && s->server != NULL))
        TRY(check_server(s));
    if (s->way == WAY_CGI && s->choice != CHOICE_NONE)
        TRY(check_services_unused(s));
    if (s->choice == CHOICE_SWITCH && s->server == NULL)
        return cmd_fail(ST_USAGE, "%s needs the web server: omit --server none", option_of(s));
    if (sets_cgi_up || s->choice == CHOICE_SWITCH)
        web_server_user(s->server, s->web_user);
    if (sets_cgi_up)
        return use_web_user(s);
    /* After an interrupted change, the configuration may belong to hookonce already. */
    if (s->choice == CHOICE_SWITCH && !s->user_given &&
        (strcmp(s->user, s->web_user) == 0 || strcmp(s->user, SETUP_USER) == 0)) {
        s->user = SETUP_USER;
        s->user_given = true;
    }
    return ST_OK;
}
