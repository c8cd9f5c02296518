/* as_user.h: restarts hookonce as the user who has a database role. People often run "sudo
 * hookonce", but the database seldom has a role named root. */
#ifndef HOOKONCE_AS_USER_H
#define HOOKONCE_AS_USER_H

#include <stdbool.h>

/* Keeps the program's arguments for as_user_again. */
void as_user_init(char **argv);

/* Tells as_user_again the value of --config. */
void as_user_config(const char *path);

/* Starts the program again as the owner of the configuration file, or, when root owns the file, as
 * the user with the name of the file's group. Call when root cannot connect to the database.
 * Returns when there is no such user, or when the program does not run as root. */
void as_user_again(void);

/* Warns root if the services cannot read /etc/hookonce.conf because it has lost their group, as a
 * copy of it does. Returns whether it has warned. */
bool as_user_check_group(void);

/* Call when the database has rejected the role root. Says so if the command runs as root only
 * because the configuration belongs to root, unless as_user_check_group has the fix. */
void as_user_explain_denial(void);

#endif
