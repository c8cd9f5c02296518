/* names.h: finds the command that the user typed, or may have meant. */
#ifndef HOOKONCE_NAMES_H
#define HOOKONCE_NAMES_H

#include "cli/cmd.h"

/* Returns the command with this name or alias, ignoring case and a plural s. Without a match
 * returns NULL, and *near is the most similar command, or NULL. */
const struct cmd *names_find(const struct cmd *const *commands, size_t count, const char *typed,
                             const struct cmd **near);

/* Returns whether typed is one of cmd->also. */
bool names_is_alias(const struct cmd *cmd, const char *typed);

#endif
