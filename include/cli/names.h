/* names.h: finds the command that the user typed, or may have meant, and reports the name of an
 * endpoint or a forward that the configuration does not have. */
#ifndef HOOKONCE_NAMES_H
#define HOOKONCE_NAMES_H

#include "cli/cmd.h"

/* Returns the command with this name or alias, ignoring case and a plural s. Without a match
 * returns NULL, and *near is the most similar command, or NULL. */
const struct cmd *names_find(const struct cmd *const *commands, size_t count, const char *typed,
                             const struct cmd **near);

/* Returns whether typed is one of cmd->also. */
bool names_is_alias(const struct cmd *cmd, const char *typed);

/* Report on stderr that the configuration has no endpoint, forward or sink of that name, and list
 * those that it has. Return the status. */
enum status names_no_endpoint(enum status status, const struct conf *conf, const char *name);
enum status names_no_forward(enum status status, const struct conf *conf, const char *name);
enum status names_no_sink(enum status status, const struct conf *conf, const char *name);

/* For a command that goes on, because a removed endpoint may still have events: calls
 * names_no_endpoint if c->conf lacks the endpoint, and returns whether it did. name may be NULL. */
bool names_warn_endpoint(const struct command *c, const char *name);

#endif
