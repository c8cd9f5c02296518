/* runtime_dir.h: where processes of one user keep files that they share between requests. */
#ifndef HOOKONCE_RUNTIME_DIR_H
#define HOOKONCE_RUNTIME_DIR_H

#include "common/compiler.h"
#include <stdbool.h>

#define RUNTIME_DIR_MAX 256

/* Writes the path of a directory below TMPDIR, /var/tmp or /tmp, and creates it if needed. Only
 * this user has access, so no other user can plant a file there. Leaves room for a file name of 39
 * bytes. */
bool runtime_dir_make(char path[RUNTIME_DIR_MAX]) MUST_CHECK;
/* Returns whether there is such a directory, without creating one. */
bool runtime_dir_exists(void) MUST_CHECK;

#endif
