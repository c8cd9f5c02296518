/* trusted_path.h: checks who can influence what a site's configuration path leads to. */
#ifndef HOOKONCE_TRUSTED_PATH_H
#define HOOKONCE_TRUSTED_PATH_H

#include "common/compiler.h"
#include <stdbool.h>
#include <sys/types.h>

#define TRUSTED_PATH_WHY_MAX 1024

/* Returns whether only root and the user can change the file, or any directory or link on the way
 * to it; the path can then be opened without a race. path is absolute. After false, why names the
 * cause and the remedy. */
bool trusted_path(const char *path, uid_t user, char why[TRUSTED_PATH_WHY_MAX]) MUST_CHECK;

#endif
