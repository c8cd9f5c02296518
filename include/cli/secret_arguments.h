/* secret_arguments.h: keeps the secrets of a command line out of the process list, which every user
 * of the host can read. They are visible only until the program has started. */
#ifndef HOOKONCE_SECRET_ARGUMENTS_H
#define HOOKONCE_SECRET_ARGUMENTS_H

#include "common/compiler.h"

#include <stdbool.h>

/* Overwrites the value of --secret, and every argument with a password, in the memory that ps
 * shows. argv is main's, and afterwards points to copies that last as long as the process. Call it
 * once. Returns false if there is no memory. */
bool secret_arguments_hide(char **argv) MUST_CHECK;

#endif
