/* web_server.h: lighttpd's configuration and sockets. serve opens all sockets itself, so a busy
 * port is found before anything starts, and a connection waits while a process starts or is
 * replaced. All functions report their failures. */
#ifndef HOOKONCE_SERVE_WEB_SERVER_H
#define HOOKONCE_SERVE_WEB_SERVER_H

#include "process.h"

#define WEB_SERVER_DASHBOARD "/hookonce/dashboard"

struct web_server {
    char lighttpd[CONF_PATH_MAX], conf[STATE_PATH_MAX];
    struct process server;
    int port;
    int responder_fd, dashboard_fd; /* listening FastCGI sockets */
};

/* Finds lighttpd and reserves the port on 127.0.0.1; 0 chooses a free one. more is the value of
 * --listen, or NULL. */
enum status web_server_bind(struct web_server *web, int port, const char *more);
/* Writes the configuration and opens the FastCGI sockets. */
enum status web_server_prepare(const struct state *state, struct web_server *web);
/* Begins to accept connections on the reserved addresses. */
enum status web_server_listen(const struct web_server *web);
/* Closes this process's copies of those sockets, so that the port closes when lighttpd stops. */
void web_server_hand_over(const struct web_server *web);

#endif
