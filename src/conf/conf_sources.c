/* The files and environment variables that a configuration is read from. They are tracked, so that
 * a long-running process notices when it must reload the configuration. */
#include "common/digest.h"
#include "common/user.h"
#include "conf_keys.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

bool conf_absolute_path(const char *path, char out[CONF_PATH_MAX])
{
    const char *home = strncmp(path, "~/", 2) == 0 ? user_home() : NULL;

    if (home != NULL)
        return snprintf(out, CONF_PATH_MAX, "%s%s", home, path + 1) < CONF_PATH_MAX;
    return path[0] == '/' && snprintf(out, CONF_PATH_MAX, "%s", path) < CONF_PATH_MAX;
}

struct conf_file {
    struct conf_file *next;
    struct stat was; /* all zero: the file could not be examined */
    char path[];
};

/* A file that this user may not read stays so until it changes. After any other failure to open it,
 * an existing file counts as changed, so that it is tried again. */
static bool examine(const char *path, FILE *file, int open_error, struct stat *st)
{
    return file != NULL ? fstat(fileno(file), st) == 0
                        : open_error == EACCES && stat(path, st) == 0;
}

void conf_track_file(struct conf *conf, const char *path, FILE *file)
{
    int open_error = errno;
    size_t room = strlen(path) + 1;
    struct conf_file *tracked = calloc(1, sizeof(*tracked) + room);

    if (tracked == NULL)
        return; /* changes will go unnoticed, which is no reason to reject the file */
    memcpy(tracked->path, path, room);
    if (!examine(path, file, open_error, &tracked->was))
        memset(&tracked->was, 0, sizeof(tracked->was));
    tracked->next = conf->files;
    conf->files = tracked;
}

void conf_free_files(struct conf *conf)
{
    while (conf->files != NULL) {
        struct conf_file *next = conf->files->next;

        free(conf->files);
        conf->files = next;
    }
}

/* Returns whether a file is unchanged. No single field suffices: writing in place keeps the inode,
 * replacing the file may keep its size and mtime, and chmod or chown changes only its ctime. */
static bool same_file(const struct stat *a, const struct stat *b)
{
    return a->st_dev == b->st_dev && a->st_ino == b->st_ino && a->st_size == b->st_size &&
           memcmp(&a->st_mtim, &b->st_mtim, sizeof(a->st_mtim)) == 0 &&
           memcmp(&a->st_ctim, &b->st_ctim, sizeof(a->st_ctim)) == 0;
}

const char *conf_file_at(const struct conf *conf, int n)
{
    const struct conf_file *file = conf->files;

    while (file != NULL && n-- > 0)
        file = file->next;
    return file != NULL ? file->path : NULL;
}

bool conf_changed(const struct conf *conf)
{
    for (const struct conf_file *file = conf->files; file != NULL; file = file->next) {
        struct stat now;

        if (stat(file->path, &now) != 0)
            memset(&now, 0, sizeof(now));
        if (!same_file(&file->was, &now))
            return true;
    }
    return false;
}

const char *conf_variable(const struct conf_lookup *lookup, const char *name)
{
    const char *value = lookup->param == NULL ? NULL : lookup->param(lookup->io, name);

    if (value == NULL || value[0] == '\0')
        value = getenv(name);
    return value == NULL || value[0] == '\0' ? NULL : value;
}

/* A variable that was resolved as env:NAME. Only a hash of its value is kept, to avoid a second
 * copy of a secret. */
struct conf_variable {
    struct conf_variable *next;
    const char *name;
    uint64_t value; /* 0: the variable was not set */
};

static uint64_t value_hash(const char *value)
{
    return value == NULL ? 0 : digest_quick(value);
}

void conf_track_variable(struct conf *conf, const char *name, const char *value)
{
    struct conf_variable *tracked = malloc(sizeof(*tracked));

    if (tracked == NULL) {
        conf->starved = true;
        return;
    }
    *tracked = (struct conf_variable){conf->variables, name, value_hash(value)};
    conf->variables = tracked;
}

void conf_free_variables(struct conf *conf)
{
    struct conf_variable *next;

    for (struct conf_variable *tracked = conf->variables; tracked != NULL; tracked = next) {
        next = tracked->next;
        free(tracked);
    }
}

bool conf_variables_match(const struct conf *conf, const struct conf_lookup *lookup)
{
    const struct conf_variable *tracked = conf->variables;

    while (tracked != NULL && value_hash(conf_variable(lookup, tracked->name)) == tracked->value)
        tracked = tracked->next;
    return tracked == NULL;
}
