/* supervisor.h: recognizes that the administrator's own supervisor, such as runit, runs hookonce in
 * place of the systemd units or the init script. setup must then start nothing: systemd would
 * replace that supervisor's sockets, and remove them when it stops. */
#ifndef HOOKONCE_SETUP_SUPERVISOR_H
#define HOOKONCE_SETUP_SUPERVISOR_H

#include "common/compiler.h"
#include <stdbool.h>

#define SUPERVISOR_SCRIPTS "/etc/sv/hookonce-*"

/* Returns whether the shipped run scripts have been copied to their place. */
bool supervisor_has_scripts(void) MUST_CHECK;
/* Returns whether a supervisor has been given those scripts. */
bool supervisor_knows_scripts(void) MUST_CHECK;
/* Returns a socket of hookonce on which something other than its units or its init script listens.
 * NULL: there is none, or this user may not connect to it. */
const char *supervisor_socket(void) MUST_CHECK;
/* Returns whether anything listens on a socket of hookonce, even its units or its init script. */
bool supervisor_any_socket_is_live(void) MUST_CHECK;
/* Returns whether a socket's file has outlived its listener, as spawn-fcgi's does. */
bool supervisor_socket_is_stale(const char *path) MUST_CHECK;
/* Returns whether a run script, shipped or not, or a socket shows a supervisor. */
bool supervisor_is_in_use(void) MUST_CHECK;

#endif
