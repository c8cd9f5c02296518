/* installed.h: finds the files that were installed with this program. */
#ifndef HOOKONCE_INSTALLED_H
#define HOOKONCE_INSTALLED_H

#include "conf/conf.h"

#include <stdbool.h>

/* Writes the path of a file, and returns whether the file is readable. directory is relative to
 * the installation prefix, which is the parent of the program's directory. */
bool installed_file(const char *directory, const char *name, char path[CONF_PATH_MAX]);

/* Writes the path of a guide such as "start/install.md", for a message. Returns path. */
const char *installed_guide(const char *name, char path[CONF_PATH_MAX]);

#endif
