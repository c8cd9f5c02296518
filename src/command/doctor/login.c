/* Checks that the dashboard's own login opens it, that no other does, and that its password is not
 * asked for in clear text. */
#include "doctor.h"

#include "cli/installed.h"
#include "command/setup/servers.h"
#include "command/setup/snippet.h"
#include "common/audience.h"
#include "common/user.h"

#include <glob.h>
#include <grp.h>
#include <pwd.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define LOGINS_OK     "only the logins in " WEB_USERS " open it"
#define HTTPS_SECTION "No password over plain HTTP" /* a comment in the shipped files */

/* Only the web server's group is known. Its user, who may own the file or be in its access control
 * list, usually has the same name. */
static bool web_server_can_read(const char *name, const struct stat *file)
{
    const struct group *group = getgrnam(name);
    const mode_t permission = group != NULL && group->gr_gid == file->st_gid ? S_IRGRP : S_IROTH;

    return (file->st_mode & permission) != 0 || user_can_read(name, WEB_USERS);
}

/* For root. Each fix names both readers, so that it cannot lock out the other. */
static void check_readers(struct doctor *d, const struct web_server *server, const char *user,
                          const struct stat *file)
{
    char group[USER_NAME_MAX];
    const bool has_group = web_server_group(server, group);

    if (!user_can_read(user, WEB_USERS))
        doctor_report(d, DOCTOR_FAILED, "dashboard",
                      "it cannot read its logins: sudo chown %s%s%s " WEB_USERS
                      " && sudo chmod 640 " WEB_USERS,
                      user, has_group ? ":" : "", has_group ? group : "");
    else if (has_group && !web_server_can_read(group, file))
        doctor_report(d, DOCTOR_FAILED, "dashboard",
                      "%s cannot read its logins: sudo chown %s:%s " WEB_USERS
                      " && sudo chmod 640 " WEB_USERS,
                      server->unit, user, group);
    else
        doctor_report(d, DOCTOR_OK, "dashboard", LOGINS_OK);
}

/* Returns whether a web server finds NAME:HASH in a line of len bytes. Unlike the dashboard, which
 * it precedes, it knows neither UTF-16, nor a byte order mark, nor lines that end in a lone CR. */
static bool is_login(const char *line, size_t len)
{
    const size_t name = strcspn(line, ":\r\n"), text = strcspn(line, "\r\n");

    return name > 0 && name + 1 < text && text + strspn(line + text, "\r\n") == len &&
           line[strspn(line, " \t")] != '#' && strncmp(line, "\ufeff", strlen("\ufeff")) != 0;
}

/* Returns false also for a file that this user cannot read. */
static bool lacks_login(void)
{
    FILE *file = fopen(WEB_USERS, "re");
    char *line = NULL;
    size_t room = 0;
    bool lacks = true;

    if (file == NULL)
        return false;
    for (ssize_t len; lacks && (len = getline(&line, &room, file)) > 0;)
        lacks = !is_login(line, (size_t)len);
    free(line);
    fclose(file);
    return lacks;
}

/* Both the web server and the dashboard read the file. Whether anybody else can says nothing. */
static void check_logins(struct doctor *d, const struct web_server *server, const char *user)
{
    char own[USER_NAME_MAX];
    struct stat file;

    if (stat(WEB_USERS, &file) != 0 || file.st_size == 0)
        doctor_report(d, DOCTOR_NOTE, "dashboard",
                      "it has no login: sudo hookonce setup --login admin");
    else if (lacks_login())
        doctor_report(d, DOCTOR_FAILED, "dashboard",
                      WEB_USERS
                      " has no line NAME:HASH that the web server can read: save it as "
                      "UTF-8 with Unix line ends and no byte order mark, or delete it and run "
                      "sudo hookonce setup --login admin");
    else if (user == NULL || getpwnam(user) == NULL)
        doctor_report(d, DOCTOR_NOTE, "dashboard",
                      "its logins are not checked, because the services' user is unknown");
    else if (geteuid() == 0)
        check_readers(d, server, user, &file);
    else if (strcmp(user, user_name(own)) != 0)
        doctor_report(d, DOCTOR_NOTE, "dashboard", "its logins are not checked%s",
                      ADVICE(": use sudo", ""));
    else if (access(WEB_USERS, R_OK) != 0)
        doctor_report(d, DOCTOR_FAILED, "dashboard",
                      "it cannot read its logins: sudo hookonce doctor prints the fix");
    else
        doctor_report(d, DOCTOR_OK, "dashboard", LOGINS_OK "%s",
                      ADVICE("; use sudo to check that the web server can read them", ""));
}

/* Each port's names follow its bare address in the list, so the search runs backwards. */
static const struct vhost *find_exposing_host(const struct vhosts *hosts, const char *dashboard)
{
    for (size_t i = hosts->count; i > 0; i--) {
        if (vhost_exposes_password(&hosts->of[i - 1], dashboard))
            return &hosts->of[i - 1];
    }
    return NULL;
}

static void report_exposed(struct doctor *d, const char *what, const char *example,
                           const char *file)
{
    doctor_report(d, DOCTOR_NOTE, "dashboard",
                  "%s asks for the password in clear text: copy the section \"" HTTPS_SECTION
                  "\" from %s into %s",
                  what, example, file);
}

static const char *dashboard_file(const struct web_server *server)
{
    return access(server->dashboard.file, F_OK) == 0 ? server->dashboard.file
                                                     : "the dashboard's configuration";
}

static void check_https(struct doctor *d, const struct web_server *server)
{
    const bool has_own_prefix = web_server_uses(server, &server->dashboard, WEB_DASHBOARD_PREFIX);
    const char *path = has_own_prefix ? WEB_DASHBOARD_PREFIX "/" : "/hooks/";
    const struct vhost *host = find_exposing_host(&d->hosts, path);
    char url[2 * CONF_PATH_MAX], example[CONF_PATH_MAX], file[2 * CONF_PATH_MAX];

    if (host == NULL)
        return;
    snprintf(url, sizeof(url), "%s%s", host->url, path);
    snprintf(file, sizeof(file),
             "the same block of %s, and reload %s. Outside that block, it would affect your "
             "whole site",
             dashboard_file(server), server->unit);
    installed_file(SNIPPET_EXAMPLES, server->dashboard.source, example);
    report_exposed(d, url, example, file);
}

/* A shared host's web server may be out of reach, so only the text of its files is checked. They
 * are at the depths at which the archive's cron job looks for them. */
static void check_archive(struct doctor *d, const char *conf_path)
{
    static const char *const depths[] = {"cgi-bin", "*/*", "*/*/*", "*/*/*/*"};
    const char *name = strrchr(conf_path, '/');
    char pattern[2 * CONF_PATH_MAX];
    glob_t files;

    if (name == NULL || strcmp(name, "/.hookonce.conf") != 0)
        return;
    for (size_t i = 0; i < ARRAY_LEN(depths); i++) {
        snprintf(pattern, sizeof(pattern), "%.*s/%s/hookonce/.htaccess", (int)(name - conf_path),
                 conf_path, depths[i]);
        if (glob(pattern, 0, NULL, &files) != 0)
            continue;
        for (char **file = files.gl_pathv; *file != NULL; file++) {
            if (web_file_mentions(*file, "AuthUserFile") && !web_file_mentions(*file, "https"))
                report_exposed(d, "over plain HTTP, it", "hookonce/page-htaccess.example", *file);
        }
        globfree(&files);
    }
}

void doctor_login(struct doctor *d, const char *path, const char *user)
{
    const struct web_server *server = web_server_of(path);
    char guide[CONF_PATH_MAX];

    check_archive(d, path);
    if (server == NULL || !web_server_uses(server, &server->dashboard, WEB_USERS))
        return; /* there is no dashboard, or it has the operator's own login */
    if (!web_server_uses(server, &server->dashboard, "HOOKONCE_USERS"))
        doctor_report(d, DOCTOR_FAILED, "dashboard",
                      "another site's login can open it: run sudo chown hookonce " WEB_USERS
                      ", add %s in %s, and reload %s; see release 1.3.0 in %s",
                      server->login_lines, dashboard_file(server), server->unit,
                      installed_guide("CHANGELOG.md", guide));
    else if (d->uses_cgi || web_server_uses(server, &server->dashboard, SERVICES_DASHBOARD_SOCKET))
        check_logins(d, server, user);
    check_https(d, server);
}
