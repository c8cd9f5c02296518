/* names.h: finds the command that the user typed, or may have meant, and reports the name of an
 * endpoint, a forward or a provider that does not exist. */
#ifndef HOOKONCE_NAMES_H
#define HOOKONCE_NAMES_H

#include "cli/cmd.h"

/* Returns the command with this name or alias, ignoring case and a plural s. Without a match
 * returns NULL, and *near is the most similar command, or NULL. */
const struct cmd *names_find(const struct cmd *const *commands, size_t count, const char *typed,
                             const struct cmd **near);

/* Returns whether typed is one of cmd->also. */
bool names_is_alias(const struct cmd *cmd, const char *typed);

enum names_kind { NAMES_ENDPOINT, NAMES_FORWARD, NAMES_SINK };

/* Report on stderr that the configuration has no endpoint, forward or sink of that name, and list
 * those that it has. names_fail returns the status. */
enum status names_fail(enum status status, enum names_kind kind, const struct conf *conf,
                       const char *name);
void names_warn(enum names_kind kind, const struct conf *conf, const char *name);

/* For a command that goes on, because a removed endpoint may still have events: calls
 * names_warn if c->conf lacks the endpoint, and returns whether it did. name may be NULL. */
bool names_warn_endpoint(const struct command *c, const char *name);

/* Reports that a provider is unknown, and which one may be meant. Returns ST_USAGE. */
enum status names_unknown_provider(const char *provider);

#endif
