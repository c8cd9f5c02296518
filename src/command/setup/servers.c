#include "servers.h"

#include "service.h"

#include <glob.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

static const struct web_server servers[] = {
    {.name = "lighttpd",
     .program = "/usr/sbin/lighttpd",
     .unit = "lighttpd",
     .test = "lighttpd -tt -f /etc/lighttpd/lighttpd.conf",
     .dump = "lighttpd -p -f /etc/lighttpd/lighttpd.conf",
     .login_lines = "'\"docroot\" => \"HOOKONCE_USERS=" WEB_USERS "\",' above check-local",
     .tail = "",
     .active = {"/etc/lighttpd/lighttpd.conf", "/etc/lighttpd/conf-enabled/*.conf"},
     .responder = {.file = "/etc/lighttpd/conf-available/50-hookonce.conf",
                   .source = "lighttpd-spawn.conf",
                   .enable = "lighty-enable-mod hookonce",
                   .link = "/etc/lighttpd/conf-enabled/50-hookonce.conf",
                   .edits = {{"\"^/webhooks(/|$)\"", WEB_PATTERN},
                             {"\"/webhooks\" =>", "\"\" =>"}}},
     .dashboard = {.file = "/etc/lighttpd/conf-available/40-hookonce-page.conf",
                   .source = "page-lighttpd-socket.conf",
                   .enable = "lighty-enable-mod hookonce-page",
                   .link = "/etc/lighttpd/conf-enabled/40-hookonce-page.conf",
                   .edits = {{"\"^/hooks(/|$)\"", WEB_PATTERN}, {"\"/hooks\" =>", "\"\" =>"}}}},
    {.name = "apache",
     .program = "/usr/sbin/apache2",
     .unit = "apache2",
     .test = "apache2ctl configtest",
     .dump =
         "apache2ctl -t -D DUMP_INCLUDES | sed -n 's/^ *([0-9*]*) //p' | xargs -r -d '\\n' grep -h ''",
     .modules = "a2enmod proxy_fcgi buffer",
     .login_lines = "'SetEnv HOOKONCE_USERS " WEB_USERS "' and 'CGIPassAuth On' below AuthUserFile",
     .tail = "",
     .active = {"/etc/apache2/apache2.conf", "/etc/apache2/*-enabled/*.conf"},
     .responder = {.file = "/etc/apache2/conf-available/hookonce.conf",
                   .source = "apache-proxy-fcgi.conf",
                   .enable = "a2enconf hookonce",
                   .link = "/etc/apache2/conf-enabled/hookonce.conf",
                   .edits = {{"<Location /webhooks>", "<LocationMatch " WEB_PATTERN ">"},
                             {"</Location>", "</LocationMatch>"},
                             {"ProxyPass /webhooks", "ProxyPassMatch " WEB_PATTERN},
                             {"413 /webhooks", "413 /"},
                             {"//hookonce/webhooks", "//hookonce"}}},
     .dashboard = {.file = "/etc/apache2/conf-available/hookonce-page.conf",
                   .source = "page-apache-socket.conf",
                   .enable = "a2enconf hookonce-page",
                   .link = "/etc/apache2/conf-enabled/hookonce-page.conf",
                   .edits = {{"<Location /hooks>", "<LocationMatch " WEB_PATTERN ">"},
                             {"</Location>", "</LocationMatch>"},
                             {"ProxyPass /hooks", "ProxyPassMatch " WEB_PATTERN},
                             {"//hookonce-page/hooks", "//hookonce-page"}}}},
    {.name = "nginx",
     .program = "/usr/sbin/nginx",
     .unit = "nginx",
     .test = "nginx -t",
     .dump = "nginx -T",
     .login_lines = "'fastcgi_param HOOKONCE_USERS " WEB_USERS ";' above fastcgi_pass",
     .by_hand = WEB_NGINX_STEP,
     .tail = "    }\n}\n",
     .active = {"/etc/nginx/nginx.conf", "/etc/nginx/sites-enabled/*", "/etc/nginx/conf.d/*.conf"},
     .responder = {.file = "/etc/nginx/snippets/hookonce.conf",
                   .source = "nginx.conf",
                   .edits = {{"^/webhooks(/|$)", WEB_PATTERN}}},
     .dashboard = {.file = "/etc/nginx/snippets/hookonce-page.conf",
                   .source = "page-nginx.conf",
                   .edits = {{"^/hooks(/|$)", WEB_PATTERN}}}},
};

const struct web_server *web_server_named(const char *name)
{
    for (size_t i = 0; i < ARRAY_LEN(servers); i++) {
        if (strcmp(name, servers[i].name) == 0)
            return &servers[i];
    }
    return NULL;
}

static bool is_installed(const struct web_server *server)
{
    return access(server->program, X_OK) == 0;
}

static int rank(const struct web_server *server)
{
    if (!is_installed(server))
        return 0;
    return service_is_running(server->unit) ? 3 : service_is_disabled(server->unit) ? 1 : 2;
}

const struct web_server *web_server_detect(void)
{
    const struct web_server *best = NULL;
    int best_rank = 0;

    for (size_t i = 0; i < ARRAY_LEN(servers); i++) {
        int own = rank(&servers[i]);

        if (own > best_rank) {
            best = &servers[i];
            best_rank = own;
        }
    }
    return best;
}

static bool file_mentions(const char *path, const char *text)
{
    FILE *file = fopen(path, "re");
    char line[4096];
    bool found = false;

    if (file == NULL)
        return false;
    while (!found && fgets(line, sizeof(line), file) != NULL) {
        line[strcspn(line, "#")] = '\0';
        found = strstr(line, text) != NULL;
    }
    fclose(file);
    return found;
}

static bool server_mentions(const struct web_server *server, const char *text)
{
    bool found = false;

    for (size_t i = 0; !found && i < ARRAY_LEN(server->active) && server->active[i] != NULL; i++) {
        glob_t files;

        if (glob(server->active[i], 0, NULL, &files) != 0)
            continue;
        for (size_t n = 0; !found && n < files.gl_pathc; n++)
            found = file_mentions(files.gl_pathv[n], text);
        globfree(&files);
    }
    return found;
}

bool web_server_has_hookonce(const struct web_server *server)
{
    return server_mentions(server, "hookonce");
}

const struct web_server *web_server_configured(void)
{
    const struct web_server *found = NULL;

    for (const struct web_server *s = servers; s < servers + ARRAY_LEN(servers); s++) {
        if (is_installed(s) && web_server_has_hookonce(s) &&
            (found == NULL || service_is_running(s->unit)))
            found = s;
    }
    return found;
}

const struct web_server *web_server_of(const char *conf_path)
{
    return strcmp(conf_path, "/etc/hookonce.conf") == 0 ? web_server_configured() : NULL;
}

bool web_server_uses(const struct web_server *server, const struct web_snippet *snippet,
                     const char *socket)
{
    const bool included = server_mentions(server, strrchr(snippet->file, '/')) ||
                          server_mentions(server, "/hookonce*");

    return server_mentions(server, socket) || (included && file_mentions(snippet->file, socket));
}
