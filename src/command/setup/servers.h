/* servers.h: the web servers that setup configures and doctor checks, in Debian's layout and in
 * Red Hat's. */
#ifndef HOOKONCE_SETUP_SERVERS_H
#define HOOKONCE_SETUP_SERVERS_H

#include "common/compiler.h"
#include "common/user.h"
#include <stdbool.h>

#define WEB_DASHBOARD_PREFIX "/hookonce/dashboard"
#define WEB_USERS            "/etc/hookonce.users" /* the dashboard's logins */
#define WEB_GROUP            "www-data"            /* that the shipped units and scripts name */
#define WEB_PATTERN          "@PATTERN@" /* in an edit: the quoted regular expression of the URLs */
#define WEB_NGINX_STEP       "add \"include snippets/hookonce*.conf;\" to your server { }"

struct web_edit {
    const char *from, *to;
};

/* The configuration that passes requests to one of hookonce's programs. */
struct web_snippet {
    const char *file;             /* where setup writes it */
    const char *source;           /* the shipped file that has it, below a mark */
    const char *enable, *link;    /* the command that enables it, and what that creates; or NULL */
    const struct web_edit *edits; /* replace the shipped prefix with a pattern; end with NULL */
    const char *preamble;         /* lines to put before the shipped text; or NULL */
    /* For plain CGI: the program that it runs, and a directive that no other kind of snippet has.
     */
    const char *program, *directive;
};

/* What takes the place of a server's members of the same names under plain CGI. */
struct web_cgi {
    const char *user; /* a shell command that prints its user; NULL: setup has no CGI for it */
    const char *modules;
    struct web_snippet responder, dashboard;
};

struct web_server {
    const char *name, *program, *unit;
    const char *layout;      /* a file that only this layout has; NULL: the program suffices */
    const char *group;       /* a shell command whose first line is the group that it runs as */
    const char *test, *dump; /* shell commands that check and print its whole configuration */
    const char *modules;     /* the command that enables what the snippets need; or NULL */
    const char *by_hand;     /* how to enable the snippets, if no command can */
    const char *login_lines; /* what makes the dashboard check passwords itself */
    const char *tail;        /* what follows the snippet in a shipped file */
    const char *active[3];   /* patterns of the configuration files in use */
    struct web_snippet responder, dashboard;
    struct web_cgi cgi;
};

/* Prefers the layout that is installed. Returns NULL for an unknown name. */
const struct web_server *web_server_named(const char *name) MUST_CHECK;
/* Returns a running server, else an enabled one, else an installed one, else NULL. */
const struct web_server *web_server_detect(void) MUST_CHECK;
/* Returns a server that is configured for hookonce, preferably a running one; else NULL. */
const struct web_server *web_server_configured(void) MUST_CHECK;
/* Likewise, but NULL for any other file than /etc/hookonce.conf, which the snippets serve. */
const struct web_server *web_server_of(const char *conf_path) MUST_CHECK;

/* Returns the server whose snippet runs the responder as plain CGI. NULL: there is none, or
 * hookonce's services run all the same. */
const struct web_server *web_server_with_cgi(void) MUST_CHECK;

/* Returns another server that runs and passes requests to the responder's socket, or NULL. */
const struct web_server *web_server_beside(const struct web_server *server) MUST_CHECK;

/* Asks the server for the group that it runs as. False: it names none that exists, as when its
 * configuration has an error. */
bool web_server_group(const struct web_server *server, char name[USER_NAME_MAX]) MUST_CHECK;
/* Likewise for the user that it runs CGI programs as, which is "" if that is unknown or root. */
void web_server_user(const struct web_server *server, char name[USER_NAME_MAX]);

/* Returns whether the file of a snippet for plain CGI is of that kind. */
bool web_snippet_is_cgi(const struct web_snippet *cgi) MUST_CHECK;

/* Returns whether one of a web server's files has the text outside a comment. */
bool web_file_mentions(const char *path, const char *text) MUST_CHECK;
/* Returns whether a configuration file in use mentions hookonce outside a comment. */
bool web_server_has_hookonce(const struct web_server *server) MUST_CHECK;
/* Returns whether such a file names the socket, or includes a snippet that does. */
bool web_server_uses(const struct web_server *server, const struct web_snippet *snippet,
                     const char *socket) MUST_CHECK;

/* Returns the advice on how to make a web server pass an endpoint's path on to hookonce. */
const char *web_routing_steps(void) MUST_CHECK;

#endif
