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
     .reload = "reload-or-restart",
     .tail = "",
     .active = {"/etc/lighttpd/lighttpd.conf", "/etc/lighttpd/conf-enabled/*.conf"},
     .responder = {"/etc/lighttpd/conf-available/50-hookonce.conf", "lighttpd-spawn.conf",
                   "sudo lighty-enable-mod hookonce"},
     .dashboard = {"/etc/lighttpd/conf-available/40-hookonce-page.conf",
                   "page-lighttpd-socket.conf", "sudo lighty-enable-mod hookonce hookonce-page"}},
    {.name = "apache",
     .program = "/usr/sbin/apache2",
     .unit = "apache2",
     .reload = "restart",
     .tail = "",
     .active = {"/etc/apache2/apache2.conf", "/etc/apache2/*-enabled/*.conf"},
     .responder = {"/etc/apache2/conf-available/hookonce.conf", "apache-proxy-fcgi.conf",
                   "sudo a2enmod proxy_fcgi buffer; sudo a2enconf hookonce"},
     .dashboard = {"/etc/apache2/conf-available/hookonce-page.conf", "page-apache-socket.conf",
                   "sudo a2enmod proxy_fcgi buffer; sudo a2enconf hookonce hookonce-page"}},
    {.name = "nginx",
     .program = "/usr/sbin/nginx",
     .unit = "nginx",
     .reload = "reload-or-restart",
     .tail = "    }\n}\n",
     .active = {"/etc/nginx/nginx.conf", "/etc/nginx/sites-enabled/*", "/etc/nginx/conf.d/*.conf"},
     .responder = {"/etc/nginx/snippets/hookonce.conf", "nginx.conf",
                   "add \"include snippets/hookonce.conf;\" to your server { }"},
     .dashboard = {"/etc/nginx/snippets/hookonce-page.conf", "page-nginx.conf",
                   "add \"include snippets/hookonce*.conf;\" to your server { }"}},
};

const struct web_server *web_server_at(size_t index)
{
    return index < ARRAY_LEN(servers) ? &servers[index] : NULL;
}

const struct web_server *web_server_named(const char *name)
{
    for (size_t i = 0; i < ARRAY_LEN(servers); i++) {
        if (strcmp(name, servers[i].name) == 0)
            return &servers[i];
    }
    return NULL;
}

bool web_server_is_installed(const struct web_server *server)
{
    return access(server->program, X_OK) == 0;
}

static int rank(const struct web_server *server)
{
    if (!web_server_is_installed(server))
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

bool web_server_uses(const struct web_server *server, const struct web_snippet *snippet,
                     const char *socket)
{
    const bool included = server_mentions(server, strrchr(snippet->file, '/')) ||
                          server_mentions(server, "/hookonce*");

    return server_mentions(server, socket) || (included && file_mentions(snippet->file, socket));
}
