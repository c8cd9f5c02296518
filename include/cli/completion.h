/* completion.h: generates the bash completion script from the table of commands. */
#ifndef HOOKONCE_COMPLETION_H
#define HOOKONCE_COMPLETION_H

#include "cli/cmd.h"

void completion_print(const struct cmd *const *commands, size_t count);

#endif
