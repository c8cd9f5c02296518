/* Prints the steps that are left to the user. */
#include "setup.h"

#include "cli/installed.h"
#include "common/text.h"
#include "service.h"
#include "supervisor.h"

#include <libgen.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define SUPERVISOR_SECTION "Run under your own supervisor"

static void print_enabling(const struct setup *s, const struct snippet *snippet)
{
    const char *source = snippet->kind->source;
    char path[CONF_PATH_MAX];

    if (snippet->state == SNIPPET_ABSENT)
        printf("   copy the part below \"--- hookonce\" of %s into the configuration of %s\n",
               installed_file(SNIPPET_EXAMPLES, source, path) ? path : source, s->server->name);
    else if (snippet->kind->enable != NULL && !setup_is_in_use(s, snippet))
        printf("   sudo %s\n", snippet->kind->enable);
}

const char *setup_modules_command(const struct setup *s)
{
    return s->way == WAY_CGI ? s->server->cgi.modules : s->server->modules;
}

void setup_print_enabling(const struct setup *s)
{
    if (setup_modules_command(s) != NULL)
        printf("   sudo %s\n", setup_modules_command(s));
    print_enabling(s, &s->responder);
    if (s->login != NULL)
        print_enabling(s, &s->dashboard);
    if (s->server->by_hand != NULL && s->responder.state != SNIPPET_ABSENT)
        printf("   %s\n", s->server->by_hand);
}

static void print_command(enum service_action action, const char *name)
{
    char command[SERVICE_COMMAND_MAX];

    printf("   %s\n", service_command(action, name, true, command));
}

static void print_web_steps(const struct setup *s)
{
    setup_print_enabling(s);
    if (service_has_systemd() || service_has_scripts())
        print_command(SERVICE_RELOAD, s->server->unit);
    else
        printf("   reload %s\n", s->server->unit);
    if (s->way == WAY_CGI && setup_modules_command(s) != NULL)
        printf("   then reload %s once more, which starts a CGI module that is new\n",
               s->server->unit);
}

static void print_unit_steps(const struct setup *s)
{
    char guide[CONF_PATH_MAX];

    if (!service_is_installed("hookonce.target"))
        printf("   install hookonce with its units: see %s\n",
               installed_guide("start/install.md", guide));
    if (strcmp(s->user, "hookonce") != 0)
        printf("   printf '[Service]\\nUser=%s\\nGroup=\\n' |\n"
               "       sudo install -D -m 644 /dev/stdin " SETUP_DROP_INS "/user.conf\n",
               s->user);
    if (s->login != NULL)
        puts("   sudo " SETUP_ADD_DASHBOARD);
    puts("   sudo " SETUP_ENABLE_TARGET);
}

static void print_script_steps(void)
{
    char guide[CONF_PATH_MAX];

    if (access(SETUP_INIT_SCRIPT, F_OK) != 0)
        printf("   install the init script and the cron jobs: see %s\n",
               installed_guide("deploy/servers.md", guide));
    puts("   sudo " SETUP_ADD_SCRIPT);
    print_command(SERVICE_START, "hookonce");
    print_command(SERVICE_START, "cron");
}

static void print_supervisor_advice(const struct setup *s)
{
    char guide[CONF_PATH_MAX];

    printf("   give the run scripts to your init system: see \"" SUPERVISOR_SECTION "\" in\n"
           "   %s\n",
           installed_guide("deploy/servers.md", guide));
    if (s->named && strcmp(s->user, "hookonce") != 0)
        printf("   export HOOKONCE_USER=%s in those scripts\n", s->user);
}

static void print_run_script_steps(const struct setup *s)
{
    char guide[CONF_PATH_MAX], group[USER_NAME_MAX];

    if (supervisor_socket() == NULL && supervisor_knows_scripts()) {
        puts("   sudo sv start " SUPERVISOR_SCRIPTS "   # or your supervisor's command");
    } else if (supervisor_socket() == NULL) {
        if (strcmp(setup_web_group(s, group), WEB_GROUP) != 0)
            printf("   set HOOKONCE_WEB_GROUP=%s in " SUPERVISOR_SCRIPTS "/run\n", group);
        puts("   sudo ln -s " SUPERVISOR_SCRIPTS
             " /etc/service   # or your supervisor's directory");
    }
    if (access(SETUP_CRON_FILE, F_OK) != 0 && !s->dry)
        printf("   install the cron jobs for alerts and the purge: see \"" SUPERVISOR_SECTION
               "\" in\n   %s\n",
               installed_guide("deploy/servers.md", guide));
    else if (service_is_disabled("cron"))
        print_command(SERVICE_START, "cron");
}

/* Says how to start the programs on the host. The shipped files start them as hookonce, with
 * /etc/hookonce.conf. */
static void print_start_steps(const struct setup *s, const struct conf *conf)
{
    char path[CONF_PATH_MAX];

    if (s->root && setup_database_is_disabled(s, conf))
        print_command(SERVICE_ENABLE, "postgresql");
    if (!s->root)
        printf("   configure the web server for hookonce.fcgi, and cron for the worker: see %s\n",
               installed_guide("deploy/servers.md", path));
    else if (s->way == WAY_CGI)
        print_command(SERVICE_START, "cron");
    else if (setup_uses_run_scripts(s))
        print_run_script_steps(s);
    else if (s->way == WAY_SUPERVISOR && supervisor_socket() == NULL)
        puts("   have your supervisor start hookonce");
    else if (s->way == WAY_SUPERVISOR)
        puts("   hookonce itself reads the changed configuration");
    else if (service_has_systemd())
        print_unit_steps(s);
    else if (setup_uses_scripts(s))
        print_script_steps();
    else
        print_supervisor_advice(s);
    if (s->named)
        printf("   (non-default configuration file: in the web server, set HOOKONCE_CONF to\n"
               "   %s for this site, and run hookonce worker --config %s)\n",
               s->conf, s->conf);
    if (s->root && s->server != NULL)
        print_web_steps(s);
}

static void print_dispatcher_steps(const struct setup *s, const struct conf *conf, int *steps)
{
    const char *option = s->named ? " --config " : "", *file = s->named ? s->conf : "";
    char program[CONF_PATH_MAX];

    if (setup_uses_run_scripts(s) ||
        (s->way == WAY_SUPERVISOR && conf != NULL && setup_has_dispatcher(s, conf)))
        return;
    if (s->root) {
        setup_step(steps,
                   "Forwarding needs a dispatcher:\n"
                   "   hookonce dispatch%s%s, as %s, from your init system",
                   option, file, s->user);
        return;
    }
    if (s->drains || (conf != NULL && conf->drain_ms > 0)) /* added now, or set before */
        setup_step(steps, "The responder sends each forward after its response.\n"
                          "   Retries need this cron job:");
    else
        setup_step(steps, "Forwarding needs a dispatcher:");
    /* Cron's own PATH has neither /usr/local/bin nor ~/bin. */
    printf(
        "   PATH=%s:/usr/bin:/bin\n"
        "   * * * * * hookonce worker --drain --max-time 50s --extend%s%s 2>>hookonce-worker.log\n",
        installed_file("bin", "hookonce", program) ? dirname(program) : "/usr/local/bin", option,
        file);
}

/* An event that reaches the route directly has no key, so even once() would apply it again. A
 * shop's plugin would cause that itself, by registering its URL beside the endpoint's. */
static void print_replace_advice(const struct preset *preset)
{
    char guide[CONF_PATH_MAX];

    if (preset->payments)
        printf("   If a shop's plugin serves the route, keep the plugin's URL instead, and follow\n"
               "   %s\n",
               installed_guide("start/shops.md", guide));
    printf("   %s %s already calls your route, replace that URL instead of\n"
           "   adding a second one, and keep its secret. With both, each event is applied twice.\n",
           preset->payments ? "Otherwise, if" : "If", preset->title);
}

/* Without a forward, the events would never get to the route whose URL was replaced. */
static void print_route_advice(const struct setup *s)
{
    if (s->forward != NULL)
        print_replace_advice(s->provider);
    else
        printf("   This endpoint has no forward, so your application gets none of its events.\n"
               "   If %s already calls a route of yours, leave that URL as it is, and first\n"
               "   run setup again with --endpoint %s --forward ROUTE-URL.\n"
               "   If handlers are all that you need, add forward = off to its section.\n",
               s->provider->title, s->name);
}

static void print_lines_to_complete(const struct setup *s, int *steps)
{
    char guide[CONF_PATH_MAX];

    setup_step(steps, "Complete these lines in %s first:", s->conf);
    for (const char *line = setup_lines_to_complete(s); *line != '\0';
         line = text_next_line(line)) {
        if (*line != '#' && *line != '\n')
            printf("%.*s\n", (int)strcspn(line, "\n"), line);
    }
    if (s->provider == &preset_custom)
        printf("   The comments beside them explain these and further keys. Examples are in\n"
               "   %s\n",
               installed_guide("configure/custom-providers.md", guide));
}

static void print_preparations(const struct setup *s, int *steps)
{
    const char *path = s->path;

    if (s->server != NULL && s->root && path[0] == '/' && !setup_routes(s, path))
        setup_step(steps, "%s does not route %s: add it there.", s->server->responder.file, path);
    if (s->existing == NULL && setup_lines_to_complete(s)[0] != '\0')
        print_lines_to_complete(s, steps);
}

/* The rule follows from the configuration as setup has left it. */
static void print_kept_url_steps(const struct setup *s, int *steps)
{
    const struct conf_endpoint *e = NULL;
    SCOPED(conf) *conf = NULL;

    if (!s->dry && setup_load_conf(s, &conf) == ST_OK && conf != NULL)
        e = conf_endpoint(conf, s->name);
    if (e != NULL && e->wrong == NULL && e->rule != RULE_NONE)
        setup_print_rule_steps(s, conf, e, steps);
    else
        setup_step(steps,
                   "Add the web server's rule, which setup prints once the endpoint is usable.");
}

static void print_endpoint_steps(const struct setup *s, int *steps)
{
    const char *path = s->path;

    setup_step(steps, "At %s: %s.\n   The URL is https://YOUR.SITE%s", s->provider->title,
               s->provider->setup, path);
    print_route_advice(s);
    if (s->provider->evidence == EVIDENCE_THIRD_PARTY)
        printf(
            "   The signature scheme of %s is unconfirmed: only third parties describe it.\n"
            "   If deliveries are rejected although the secret is right, see hookonce providers %s.\n",
            s->provider->title, s->provider->name);
    setup_step(steps, "Check the installation: %shookonce doctor %s%s%shttps://YOUR.SITE%s",
               s->root ? "sudo " : "", s->named ? "--config " : "", s->named ? s->conf : "",
               s->named ? " " : "", path);
    printf("   Then send a test event from %s: nothing else proves that the secret is right.\n",
           s->provider->title);
}

static const struct preset *preset_of(const struct setup *s)
{
    return s->existing != NULL ? setup_preset_of(s->existing) : s->provider;
}

/* Returns whether this run gives an endpoint its first forward. */
static bool begins_to_forward(const struct setup *s)
{
    return s->forward != NULL && (s->existing == NULL || s->existing->forwards.count == 0);
}

static void print_forward_advice(const struct setup *s, int *steps)
{
    const struct preset *preset = preset_of(s);

    if (!begins_to_forward(s) || preset->forward_advice == NULL)
        return;
    setup_step(steps, "Before you go live, check whether this concerns your route:");
    text_paragraph(stdout, "", 3, preset->forward_advice);
}

static void print_once_step(int *steps)
{
    char path[CONF_PATH_MAX];

    setup_step(steps,
               "A forward that is retried can reach your route twice. To apply each event once,\n"
               "   add the library to the route. The steps are in\n"
               "   %s",
               installed_guide("start/exactly-once.md", path));
}

static bool is_running(const struct setup *s)
{
    if (s->way == WAY_SUPERVISOR)
        return supervisor_socket() != NULL;
    if (s->way == WAY_CGI)
        return web_server_configured() != NULL && access(SETUP_CRON_FILE, F_OK) == 0 &&
               service_is_running("cron");
    return setup_start_obstacle(s) == NULL && service_is_running(service_of_hookonce());
}

/* Running programs read a changed configuration by themselves, but the web server does not. */
static bool needs_start(const struct setup *s)
{
    if (s->start)
        return false;
    if (!s->repeats || s->responder.changed || s->dashboard.changed || s->login != NULL)
        return true;
    if (s->root && s->server != NULL && !web_server_has_hookonce(s->server))
        return true;
    if (!s->root || s->named) /* whether their programs run is unknown */
        return s->name != NULL && s->existing == NULL;
    return !is_running(s) || setup_sockets_are_outdated();
}

static void print_service_steps(const struct setup *s, const struct conf *conf, int *steps)
{
    const bool can_start = setup_start_obstacle(s) == NULL;
    char packages[SETUP_PACKAGES_MAX];

    if (setup_lacks_packages(s, packages))
        setup_step(steps, "Install the missing packages:\n   sudo apt install %s", packages);
    if (needs_start(s) && can_start && is_running(s)) {
        setup_step(steps,
                   "hookonce is running. Apply the changes: sudo hookonce setup --yes --start");
    } else if (needs_start(s)) {
        setup_step(steps, "%s%s:",
                   is_running(s) ? "hookonce is running. Apply any changes" : "Start the services",
                   can_start ? " with sudo hookonce setup --start, or by hand" : "");
        print_start_steps(s, conf);
    }
    if ((begins_to_forward(s) || s->drains) && !can_start)
        print_dispatcher_steps(s, conf, steps);
}

/* An endpoint that exists is known to its provider, so only a change of its forward needs a step.
 */
static void print_provider_steps(const struct setup *s, int *steps)
{
    const bool has_rule = s->existing != NULL && s->existing->rule != RULE_NONE;

    print_preparations(s, steps);
    print_forward_advice(s, steps);
    if (s->rule != NULL || (has_rule && setup_has_new_url(s))) {
        print_kept_url_steps(s, steps);
        return;
    }
    if (s->existing == NULL) {
        print_endpoint_steps(s, steps);
    } else if (begins_to_forward(s)) {
        setup_step(steps, "Check that the provider calls only the endpoint's URL.");
        print_replace_advice(preset_of(s));
    }
    if (begins_to_forward(s) && !s->once)
        print_once_step(steps);
}

void setup_print_next_steps(const struct setup *s, const struct conf *conf)
{
    int steps = 0;

    print_service_steps(s, conf, &steps);
    if (s->name != NULL)
        print_provider_steps(s, &steps);
    if (s->login != NULL)
        setup_step(&steps, "Log in to the dashboard as %s: https://YOUR.SITE%s", s->login,
                   setup_dashboard_path(s));
}
