/* serving.h: how other commands find a running hookonce serve. serve keeps a record in its state
 * directory, and holds a lock on it, so the record of a killed process is never used. */
#ifndef HOOKONCE_SERVING_H
#define HOOKONCE_SERVING_H

#include "conf/conf.h"

#include <stdbool.h>

struct serving {
    char conf[CONF_PATH_MAX]; /* the absolute path of the configuration */
    char url[32];             /* without a path */
};

/* Writes the path of the user's state directory, which need not exist. Returns false if the
 * environment names none. */
bool serving_directory(char path[CONF_PATH_MAX]) MUST_CHECK;

/* Locks and empties the record in a directory. Returns its descriptor, which must stay open; or -1
 * after reporting the failure. */
int serving_lock(const char *directory) MUST_CHECK;
bool serving_publish(int fd, const struct serving *serving) MUST_CHECK;

/* Returns whether a command would use this serve: it has the same configuration, or none. config is
 * the value of --config, or NULL. */
bool serving_applies(const struct serving *serving, const char *config) MUST_CHECK;
/* Sets the environment variables that lead this process and its children to a serve. */
void serving_export(const struct serving *serving);
/* Calls serving_export if a serve is running and applies. */
void serving_adopt(const char *config);

#endif
