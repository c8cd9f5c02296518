/* confine.h: sandboxing. A process permanently drops capabilities, so that a bug in the code that
 * parses untrusted input is hard to exploit, and secrets stay in the process. Restrictions that the
 * kernel lacks are skipped. */
#ifndef HOOKONCE_CONFINE_H
#define HOOKONCE_CONFINE_H

#include "common/compiler.h"
#include <stdbool.h>

/* Prevents core dumps, and keeps processes of the same user from reading this process's memory.
 * Programs started from here are not affected. */
void disable_core_dumps(void);

/* Lets the process run no program, trace no process, mount nothing, gain no privilege and load
 * nothing into the kernel: such calls fail with EPERM (Linux, seccomp(2)). Files and sockets remain
 * available, because the database needs them. */
void confine(void);
/* Returns whether confine is in effect. */
bool is_confined(void) MUST_CHECK;

#endif
