/* options.h: converts the texts of a command's options to their values. */
#ifndef HOOKONCE_CLI_OPTIONS_H
#define HOOKONCE_CLI_OPTIONS_H

#include "cli/cmd.h"

/* Fills c->number and the members for the common options from c->value. Reports errors. */
enum status options_read(struct command *c, const struct cmd_option *const *options);

#endif
