/* options.h: converts the texts of a command's options to their values. */
#ifndef HOOKONCE_CLI_OPTIONS_H
#define HOOKONCE_CLI_OPTIONS_H

#include "cli/cmd.h"

/* Fills c->number and the members for the common options from c->value. Reports errors. */
enum status options_read(struct command *c, const struct cmd_option *const *options) MUST_CHECK;
/* Warns about options that other options make ineffective. */
void options_warn_combinations(const struct command *c);
/* Returns the value of an option; NULL: it is not given. */
const char *options_value(const struct command *c, const char *name);
/* Sets c->directory if the command would read a configuration that is a directory. Fails if the
 * command cannot work with one. */
enum status options_find_directory(struct command *c) MUST_CHECK;

#endif
