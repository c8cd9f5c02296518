/* forward_verbs.h: the subcommands of hookonce forward, as for struct cmd. */
#ifndef HOOKONCE_COMMAND_FORWARD_VERBS_H
#define HOOKONCE_COMMAND_FORWARD_VERBS_H

#include "cli/cmd.h"

extern const struct cmd *const forward_verbs[];

#endif
