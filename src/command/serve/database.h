/* database.h: the private PostgreSQL in the state directory. It listens only on a socket in a
 * directory that no other user can enter, and so needs no password. */
#ifndef HOOKONCE_SERVE_DATABASE_H
#define HOOKONCE_SERVE_DATABASE_H

#include "process.h"

struct database {
    char postgres[CONF_PATH_MAX], data[STATE_PATH_MAX];
    struct process server;
};

/* Writes the connection string for a state directory. */
void database_url(const char *directory, char url[CONF_PATH_MAX]);
/* Finds the server that can open the stored data, or else the newest. Reports a failure. */
enum status database_find(const struct state *state, struct database *database);
/* Creates the cluster if there is none, fills in database->server, and removes libpq's variables
 * from the environment. Reports a failure. */
enum status database_prepare(const struct state *state, struct database *database);
/* Returns whether the server with this process id accepts connections. */
bool database_is_ready(const struct state *state, pid_t server) MUST_CHECK;

#endif
