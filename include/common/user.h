/* user.h: lets root act as another user: to create that user's files, and to test that user's
 * access. */
#ifndef HOOKONCE_USER_H
#define HOOKONCE_USER_H

#include "common/compiler.h"
#include <stdbool.h>
#include <stddef.h>

#define USER_NAME_MAX 64
/* The StateDirectory of the shipped systemd units, which the init script uses too. */
#define SERVICES_STATE "/var/lib/hookonce"
/* Of the responder and the dashboard, if they run as services. */
#define SERVICES_SOCKET           "/run/hookonce/hookonce.sock"
#define SERVICES_DASHBOARD_SOCKET "/run/hookonce/page.sock"

/* Names the user that the host's services run as, who owns their state directory. Returns false
 * if there is none. */
bool user_of_services(char name[USER_NAME_MAX]) MUST_CHECK;
/* Names the user of a file: the owner, or if root owns the file, the user named like the group.
 * For root, /etc/hookonce.conf is the services' if they can read it, whoever edits it. Returns
 * false if there is none. */
bool user_of_file(const char *path, char name[USER_NAME_MAX]) MUST_CHECK;
/* Switches to the user permanently, with groups and home directory. Returns false if the user is
 * unknown, or without the privilege. */
bool user_become(const char *name) MUST_CHECK;
/* For root: returns whether the user exists, and can read the file or enter the directory. */
bool user_can_read(const char *name, const char *path) MUST_CHECK;
bool user_can_enter(const char *name, const char *directory) MUST_CHECK;
/* Returns the home directory that the password database gives for the user of this process,
 * whatever HOME says; NULL if there is none. The text lasts until the process switches users. */
const char *user_home(void);
/* Names the user of this process; "uid 1001" for a user without a name. */
const char *user_name(char name[USER_NAME_MAX]);

#endif
