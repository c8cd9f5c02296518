/* conf_paths.h: finds the paths (path.h) in the value of every key that takes any, and checks them.
 * The results are static phrases that follow the key's name, or NULL. */
#ifndef HOOKONCE_CONF_PATHS_H
#define HOOKONCE_CONF_PATHS_H

#include "conf_keys.h"

/* Returns what is wrong with a path in a value. */
const char *conf_check_paths(const struct conf_key *key, const char *value) MUST_CHECK;
/* Returns a warning about a path that is valid, but looks like another syntax. */
const char *conf_path_warning(const struct conf_key *key, const char *value) MUST_CHECK;

#endif
