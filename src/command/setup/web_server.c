/* Writes the web server's configuration, and prints the steps that are left to the user. */
#include "setup.h"

#include "cli/cmd.h"
#include "cli/installed.h"
#include "service.h"

#include <libgen.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define UNITS                                                                                      \
    "hookonce-fcgi.socket hookonce-fcgi@1 hookonce-fcgi@2 hookonce-worker hookonce-purge.timer "   \
    "hookonce-check.timer"

#define EXAMPLES        "share/doc/hookonce/httpd-conf"
#define DASHBOARD_UNITS "hookonce-page.socket hookonce-page@1 hookonce-page@2"

/* Copies a shipped file's snippet: the text between the line "# --- hookonce" and the server's
 * tail. */
static enum status cut_example(const struct web_server *server, const char *path, struct buf *part)
{
    static const char mark[] = "# --- hookonce\n";
    const char *at, *end;
    struct buf text;
    enum status status = cmd_read(path, &text);

    buf_init(part, text.len + 1);
    at = status == ST_OK && text.len > 0 ? strstr(text.data, mark) : NULL;
    end = at != NULL ? text.data + text.len - strlen(server->tail) : NULL;
    if (at != NULL && at + strlen(mark) < end && strcmp(end, server->tail) == 0)
        buf_add(part, at + strlen(mark), (size_t)(end - at) - strlen(mark));
    else if (status == ST_OK)
        status = cmd_fail(ST_CONF, "%s has been modified: reinstall hookonce", path);
    buf_release(&text);
    return status == ST_OK ? buf_status(part, ST_NOMEM) : status;
}

static bool has_directory(const struct web_snippet *snippet)
{
    char path[CONF_PATH_MAX];

    snprintf(path, sizeof(path), "%s", snippet->file);
    return access(dirname(path), W_OK) == 0;
}

static enum status write_snippet(const struct setup *s, const struct web_snippet *snippet)
{
    char path[CONF_PATH_MAX];
    struct buf part;
    enum status status = ST_OK;

    if (access(snippet->file, F_OK) == 0)
        setup_kept(s, "%s", snippet->file);
    else if (has_directory(snippet) && installed_file(EXAMPLES, snippet->source, path)) {
        status = s->dry ? ST_OK : cut_example(s->server, path, &part);
        if (status == ST_OK && !s->dry) {
            status = setup_write(s, snippet->file, &part, 0644);
            buf_release(&part);
        }
        if (status == ST_OK)
            setup_created(s, "%s", snippet->file);
    }
    return status;
}

enum status setup_web(const struct setup *s)
{
    enum status status;

    if (s->server == NULL || !s->root)
        return ST_OK;
    status = write_snippet(s, &s->server->responder);
    return status == ST_OK && s->login != NULL ? write_snippet(s, &s->server->dashboard) : status;
}

/* Returns whether the snippet is in place; if not, says how to copy it. */
static bool is_placed(const struct setup *s, const struct web_snippet *snippet)
{
    char path[CONF_PATH_MAX];

    if (access(snippet->file, F_OK) == 0 || (s->dry && has_directory(snippet)))
        return true;
    printf("   copy the part below \"--- hookonce\" of %s into the configuration of %s\n",
           installed_file(EXAMPLES, snippet->source, path) ? path : snippet->source,
           s->server->name);
    return false;
}

static void print_web_steps(const struct setup *s)
{
    const struct web_server *server = s->server;
    bool responder = is_placed(s, &server->responder);
    bool dashboard = s->login != NULL && is_placed(s, &server->dashboard);

    if (responder)
        printf("   %s\n", dashboard ? server->dashboard.enable : server->responder.enable);
    printf("   sudo systemctl enable %s; sudo systemctl %s %s\n", server->unit, server->reload,
           server->unit);
}

static void print_unit_steps(const struct setup *s, const struct conf *conf)
{
    if (strcmp(s->user, "hookonce") != 0)
        printf("   printf '[Service]\\nUser=%s\\nGroup=\\n' |\n"
               "       sudo install -D -m 644 /dev/stdin "
               "/etc/systemd/system/hookonce-.service.d/user.conf\n",
               s->user);
    if (setup_database_is_local(s, conf) && service_is_running(SERVICE_CLUSTERS) &&
        service_is_disabled("postgresql"))
        puts("   sudo systemctl enable postgresql");
    puts("   sudo systemctl enable --now " UNITS);
    if (s->login != NULL)
        puts("   sudo systemctl enable --now " DASHBOARD_UNITS);
}

/* Says how to start the programs on the host. The shipped files start them as hookonce, with
 * /etc/hookonce.conf. */
static void print_start_steps(const struct setup *s, const struct conf *conf)
{
    bool other = strcmp(s->user, "hookonce") != 0;
    char path[CONF_PATH_MAX];

    if (!s->root)
        printf("   configure the web server for hookonce.fcgi, and cron for the worker: see %s\n",
               installed_guide("install.md", path));
    else if (service_has_systemd())
        print_unit_steps(s, conf);
    else
        printf("   sudo %s%s%s%s, and hookonce worker, from your init system\n",
               other ? "HOOKONCE_USER=" : "", other ? s->user : "", other ? " " : "",
               installed_file("lib/hookonce", "spawn-fcgi.sh", path) ? path : "spawn-fcgi.sh");
    if (s->login != NULL && !service_has_systemd())
        puts("   start the dashboard from your init system, as httpd-conf/page-nginx.conf shows");
    if (s->named)
        printf("   (non-default configuration file: in the web server, set HOOKONCE_CONF to\n"
               "   %s for this site, and run hookonce worker --config %s)\n",
               s->conf, s->conf);
    if (s->root && s->server != NULL)
        print_web_steps(s);
}

static void print_dispatcher_steps(const struct setup *s)
{
    const char *option = s->named ? " --config " : "", *file = s->named ? s->conf : "";

    if (s->drains)
        puts("   The responder sends each forward after its response. Under FastCGI it accepts no\n"
             "   delivery meanwhile, so if you can run hookonce dispatch, set drain = off.\n"
             "   Retries need this cron job:");
    else
        puts("   Forwarding needs a dispatcher:");
    if (!s->root)
        printf("   * * * * * hookonce worker --drain --max-time 50s%s%s 2>>hookonce-worker.log\n",
               option, file);
    else if (service_has_systemd() && !s->named)
        puts(
            "   sudo systemctl enable hookonce-dispatch; sudo systemctl restart hookonce-dispatch");
    else
        printf("   hookonce dispatch%s%s, as %s, from your init system\n", option, file, s->user);
}

/* Returns whether the shipped snippets route the path to hookonce: /webhooks and everything
 * below. */
static bool is_routed(const char *path)
{
    size_t len = strlen("/webhooks");

    return strncmp(path, "/webhooks", len) == 0 && (path[len] == '/' || path[len] == '\0');
}

static void print_endpoint_steps(const struct setup *s)
{
    const char *path = s->path;

    if (s->server != NULL && s->root && !is_routed(path))
        printf("   (%s routes only /webhooks: add %s there)\n", s->server->responder.file, path);
    if (s->provider->yours != NULL)
        printf("   Complete these lines in %s first:\n%s", s->conf, s->provider->yours);
    printf("2. At %s: %s.\n   The URL is https://YOUR.SITE%s\n", s->provider->title,
           s->provider->setup, path);
    printf("3. Check the installation: %shookonce doctor %s%s%shttps://YOUR.SITE%s\n",
           s->root ? "sudo " : "", s->named ? "--config " : "", s->named ? s->conf : "",
           s->named ? " " : "", path);
    printf("   Then send a test event from %s: nothing else proves that the secret is right.\n",
           s->provider->title);
}

static void print_once_step(const struct setup *s, int number)
{
    char path[CONF_PATH_MAX];

    for (int i = 0; s->existing != NULL && i < s->existing->forwards.count; i++) {
        if (s->existing->forwards.sinks[i]->once)
            return;
    }
    printf("%d. A forward that is retried can reach your route twice. To apply each event once,\n"
           "   add the library to the route, and then set once = on under [sink %s] in %s.\n"
           "   The steps are in %s\n",
           number, s->name, s->conf, installed_guide("exactly-once.md", path));
}

void setup_print_next_steps(const struct setup *s, const struct conf *conf)
{
    int number = s->provider != NULL ? 4 : 2;

    printf("\nNext steps:\n1. Start the services:\n");
    print_start_steps(s, conf);
    if (s->forward != NULL)
        print_dispatcher_steps(s);
    if (s->provider != NULL)
        print_endpoint_steps(s);
    if (s->login != NULL)
        printf("%d. Log in to the dashboard as %s: https://YOUR.SITE/hooks/\n", number++, s->login);
    if (s->forward != NULL)
        print_once_step(s, number);
}
