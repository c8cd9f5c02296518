/* site_file.h: which files of a configuration directory are sites. */
#ifndef HOOKONCE_CONF_SITE_FILE_H
#define HOOKONCE_CONF_SITE_FILE_H

#include "common/compiler.h"
#include <stdbool.h>

#define SITE_FILE_SUFFIX ".conf"

/* Returns whether a name is NAME.conf, without a slash or a leading dot. */
bool site_file_is_named(const char *name) MUST_CHECK;
/* Returns whether path is the configuration file of the named site. */
bool site_file_belongs_to(const char *path, const char *site) MUST_CHECK;

/* Declares that this process reads only sites of a directory: conf_load then sets conf->site. */
void site_file_use_directory(void);

#endif
