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

void setup_print_enabling(const struct setup *s)
{
    if (s->server->modules != NULL)
        printf("   sudo %s\n", s->server->modules);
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
    else if (setup_uses_run_scripts(s))
        print_run_script_steps(s);
    else if (s->supervised && supervisor_socket() == NULL)
        puts("   have your supervisor start hookonce");
    else if (s->supervised)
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

static void print_dispatcher_steps(const struct setup *s, const struct conf *conf)
{
    const char *option = s->named ? " --config " : "", *file = s->named ? s->conf : "";
    char program[CONF_PATH_MAX];

    if (setup_uses_run_scripts(s) ||
        (s->supervised && conf != NULL && setup_has_dispatcher(s, conf)))
        return;
    if (s->root) {
        printf("   Forwarding needs a dispatcher:\n"
               "   hookonce dispatch%s%s, as %s, from your init system\n",
               option, file, s->user);
        return;
    }
    if (s->drains || (conf != NULL && conf->drain_ms > 0)) /* added now, or set before */
        puts("   The responder sends each forward after its response.\n"
             "   Retries need this cron job:");
    else
        puts("   Forwarding needs a dispatcher:");
    /* Cron's own PATH has neither /usr/local/bin nor ~/bin. */
    printf(
        "   PATH=%s:/usr/bin:/bin\n"
        "   * * * * * hookonce worker --drain --max-time 50s --extend%s%s 2>>hookonce-worker.log\n",
        installed_file("bin", "hookonce", program) ? dirname(program) : "/usr/local/bin", option,
        file);
}

/* An event that reaches the route directly has no key, so even once() would apply it again. A
 * shop's plugin would cause that itself, by registering its URL beside the endpoint's. */
static void print_replace_advice(const char *provider)
{
    char guide[CONF_PATH_MAX];

    printf("   If a shop's plugin serves the route, keep the plugin's URL instead, and follow\n"
           "   %s\n"
           "   Otherwise, if %s already calls your route, replace that URL instead of\n"
           "   adding a second one, and keep its secret. With both, each event is applied twice.\n",
           installed_guide("start/shops.md", guide), provider);
}

/* Without a forward, the events would never get to the route whose URL was replaced. */
static void print_route_advice(const struct setup *s)
{
    if (s->forward != NULL || (s->existing != NULL && s->existing->forwards.count > 0))
        print_replace_advice(s->provider->title);
    else
        printf("   This endpoint has no forward, so your application gets none of its events.\n"
               "   If %s already calls a route of yours, leave that URL as it is, and first\n"
               "   run setup again with --endpoint %s --forward ROUTE-URL.\n"
               "   If handlers are all that you need, add forward = off to its section.\n",
               s->provider->title, s->name);
}

static void print_preparations(const struct setup *s)
{
    const char *path = s->path;

    if (s->server != NULL && s->root && !setup_routes(s, path))
        printf("   (%s does not route %s: add it there)\n", s->server->responder.file, path);
    if (setup_lines_to_complete(s)[0] != '\0')
        printf("   Complete these lines in %s first:\n%s", s->conf, setup_lines_to_complete(s));
}

/* The rule follows from the configuration as setup has left it. Returns the next step's number. */
static int print_kept_url_steps(const struct setup *s, int number)
{
    const struct conf_endpoint *e = NULL;
    SCOPED(conf) *conf = NULL;

    print_preparations(s);
    if (!s->dry && setup_load_conf(s, &conf) == ST_OK && conf != NULL)
        e = conf_endpoint(conf, s->name);
    if (e != NULL && e->wrong == NULL && e->rule != RULE_NONE)
        return setup_print_rule_steps(s, conf, e, number);
    printf("%d. Add the web server's rule, which setup prints once the endpoint is usable.\n",
           number);
    return number + 1;
}

/* Returns the next step's number. */
static int print_endpoint_steps(const struct setup *s, int number)
{
    const char *path = s->path;

    print_preparations(s);
    printf("%d. At %s: %s.\n   The URL is https://YOUR.SITE%s\n", number++, s->provider->title,
           s->provider->setup, path);
    print_route_advice(s);
    if (s->provider->evidence == EVIDENCE_THIRD_PARTY)
        printf(
            "   The signature scheme of %s is unconfirmed: only third parties describe it.\n"
            "   If deliveries are rejected although the secret is right, see hookonce providers %s.\n",
            s->provider->title, s->provider->name);
    printf("%d. Check the installation: %shookonce doctor %s%s%shttps://YOUR.SITE%s\n", number++,
           s->root ? "sudo " : "", s->named ? "--config " : "", s->named ? s->conf : "",
           s->named ? " " : "", path);
    printf("   Then send a test event from %s: nothing else proves that the secret is right.\n",
           s->provider->title);
    return number;
}

/* Returns the next step's number. */
static int print_forward_advice(const struct setup *s, int number)
{
    const struct preset *preset = s->existing != NULL ? s->existing->preset : s->provider;
    const bool changes_route = s->forward != NULL || s->rule != NULL;

    if (!changes_route || preset == NULL || preset->forward_advice == NULL)
        return number;
    printf("%d. Before you go live, check whether this concerns your route:\n", number);
    text_paragraph(stdout, "", 3, preset->forward_advice);
    return number + 1;
}

static void print_once_step(const struct setup *s, int number)
{
    char path[CONF_PATH_MAX];

    for (int i = 0; s->existing != NULL && i < s->existing->forwards.count; i++) {
        if (s->existing->forwards.sinks[i]->once == CONF_ONCE_ON)
            return;
    }
    printf("%d. A forward that is retried can reach your route twice. To apply each event once,\n"
           "   add the library to the route. The steps are in\n"
           "   %s\n",
           number, installed_guide("start/exactly-once.md", path));
}

static bool is_running(const struct setup *s)
{
    if (s->supervised)
        return supervisor_socket() != NULL;
    return setup_start_obstacle(s) == NULL &&
           service_is_running(service_has_systemd() ? "hookonce.target" : "hookonce");
}

void setup_print_next_steps(const struct setup *s, const struct conf *conf)
{
    const bool can_start = setup_start_obstacle(s) == NULL;
    const bool keeps_url =
        s->rule != NULL || (s->existing != NULL && s->existing->rule != RULE_NONE);
    const bool only_adds_once = s->existing != NULL && s->once && s->forward == NULL;
    const bool needs_provider = s->provider != NULL && !only_adds_once;
    char packages[SETUP_PACKAGES_MAX];
    int number = 1;

    if (s->start && !needs_provider && s->login == NULL && s->forward == NULL && !keeps_url)
        return;
    printf("\nNext steps:\n");
    if (setup_lacks_packages(s, packages))
        printf("%d. Install the missing packages:\n   sudo apt install %s\n", number++, packages);
    if (!s->start) {
        printf("%d. %s%s:\n", number++,
               is_running(s) ? "hookonce is running. Apply any changes" : "Start the services",
               can_start ? " with sudo hookonce setup --start, or by hand" : "");
        print_start_steps(s, conf);
    }
    if (s->forward != NULL && !can_start)
        print_dispatcher_steps(s, conf);
    number = print_forward_advice(s, number);
    if (keeps_url) {
        number = print_kept_url_steps(s, number);
    } else if (needs_provider) {
        number = print_endpoint_steps(s, number);
    } else if (s->forward != NULL) {
        printf("%d. Check that the provider calls only the endpoint's URL.\n", number++);
        print_replace_advice("the provider");
    }
    if (s->login != NULL)
        printf("%d. Log in to the dashboard as %s: https://YOUR.SITE%s\n", number++, s->login,
               setup_dashboard_path(s));
    if (s->forward != NULL && !s->once && !keeps_url)
        print_once_step(s, number);
}
