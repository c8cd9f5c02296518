/* owner.h: chooses the state directory for a run of serve, so that no project gets another's
 * events. The project is the working directory itself: a directory below a project may be another
 * application. All functions report their failures. */
#ifndef HOOKONCE_SERVE_OWNER_H
#define HOOKONCE_SERVE_OWNER_H

#include "state.h"

/* Finds or creates the project's state directory, for state_open. config is the
 * user's own configuration; if it is NULL, one is generated, for the database of --database or
 * else the private one. */
enum status owner_choose_state(struct state *state, const char *config, const char *database);
/* Fails if another project's running serve forwards to one of the configuration's URLs. Otherwise
 * records the configuration, whose absolute path is given, as the state's latest. */
enum status owner_accept_conf(const struct state *state, const struct conf *conf, const char *path);

#endif
