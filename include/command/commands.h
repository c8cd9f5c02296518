/* commands.h: the table of all commands of the program hookonce. */
#ifndef HOOKONCE_COMMANDS_H
#define HOOKONCE_COMMANDS_H

#include "cli/cmd.h"

/* In the order of help --all and of the manual. */
extern const struct cmd *const commands[];
extern const size_t commands_count;

/* Returns the command with this name or alias. Otherwise says on stderr which command may have been
 * meant, and returns NULL. */
const struct cmd *commands_find(const char *name) MUST_CHECK;
/* Returns the title of the group of commands that begins with this one; NULL if none does. */
const char *commands_heading_above(const struct cmd *cmd) MUST_CHECK;
/* Prints the short help, which lists the main commands. */
void commands_print_usage(FILE *to);

#endif
