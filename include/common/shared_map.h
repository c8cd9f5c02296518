/* shared_map.h: memory that all processes of a user share, backed by a file in the directory of
 * runtime_dir.h. It is zero when new, outlives the processes, and is never unmapped. There is no
 * lock, because a stopped process must not block the others: use atomic members. */
#ifndef HOOKONCE_SHARED_MAP_H
#define HOOKONCE_SHARED_MAP_H

#include "common/compiler.h"
#include <stddef.h>

/* Maps the file with that name. Where that is impossible, returns memory for this process alone;
 * NULL without memory. If the file cannot be written later on, its memory silently becomes this
 * process's own, and is zero again. That takes a handler for SIGBUS. */
void *shared_map(const char *name, size_t size) MUST_CHECK;

#endif
