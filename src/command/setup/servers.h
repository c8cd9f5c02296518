/* servers.h: the web servers that setup configures and doctor checks, in Debian's layout. */
#ifndef HOOKONCE_SETUP_SERVERS_H
#define HOOKONCE_SETUP_SERVERS_H

#include "common/compiler.h"
#include <stdbool.h>
#include <stddef.h>

/* The configuration that passes requests to one of hookonce's sockets. */
struct web_snippet {
    const char *file;   /* where setup writes it */
    const char *source; /* the shipped file that has it, below a mark */
    const char *enable; /* how to enable it; the dashboard's also enables the responder's */
};

struct web_server {
    const char *name, *program, *unit;
    const char *reload;    /* the systemctl verb that applies a snippet and starts the server */
    const char *tail;      /* what follows the snippet in a shipped file */
    const char *active[3]; /* patterns of the configuration files in use */
    struct web_snippet responder, dashboard;
};

/* Returns NULL after the last server. */
const struct web_server *web_server_at(size_t index) MUST_CHECK;
/* Returns NULL for an unknown name. */
const struct web_server *web_server_named(const char *name) MUST_CHECK;
/* Returns a running server, else an enabled one, else an installed one, else NULL. */
const struct web_server *web_server_detect(void) MUST_CHECK;

bool web_server_is_installed(const struct web_server *server) MUST_CHECK;
/* Returns whether a configuration file in use mentions hookonce outside a comment. */
bool web_server_has_hookonce(const struct web_server *server) MUST_CHECK;
/* Returns whether such a file names the socket, or includes a snippet that does. */
bool web_server_uses(const struct web_server *server, const struct web_snippet *snippet,
                     const char *socket) MUST_CHECK;

#endif
