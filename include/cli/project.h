/* project.h: the user's state directories of hookonce serve, and the project that owns each. A
 * project is the directory in which serve was started. The state directories are numbered from 1:
 * hookonce, hookonce-2 and so on. Changes nothing, and prints nothing. */
#ifndef HOOKONCE_CLI_PROJECT_H
#define HOOKONCE_CLI_PROJECT_H

#include "conf/conf.h"

#include <limits.h>
#include <stdbool.h>

#define PROJECT_FILE "project" /* in a state directory: one line, the project's path */

struct project {
    int number;
    char state[CONF_PATH_MAX];
    char directory[PATH_MAX]; /* "": the state has no owner */
};

/* Describes the state directory with this number, which need not exist. Returns false if the
 * environment names no place for it. */
bool project_at(int number, struct project *project) MUST_CHECK;
/* Advances to the next state directory that exists; a zeroed struct to the first. Returns false
 * after the last. */
bool project_next(struct project *project) MUST_CHECK;
/* Finds the innermost project that contains a directory. */
bool project_around(const char *directory, struct project *project) MUST_CHECK;
/* Returns whether inner is outer, or is below it. Both are absolute, without symbolic links. */
bool project_contains(const char *outer, const char *inner) MUST_CHECK;
/* Reads a file of the state directory that holds a path. path is "" if there is none. */
void project_read_path(const struct project *project, const char *name, char path[PATH_MAX]);

#endif
