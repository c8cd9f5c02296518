/* Finds the files of a configuration, and tells whether a file has changed. */
#include "conf_keys.h"

#include <pwd.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* Returns the home folder from the system's user database; "": there is none. */
static const char *home_folder(void)
{
    static char home[CONF_PATH_MAX];
    const struct passwd *user = home[0] == '\0' ? getpwuid(geteuid()) : NULL;

    if (user != NULL)
        snprintf(home, sizeof(home), "%s", user->pw_dir);
    return home;
}

const char *conf_file_of(const char *written)
{
    return written == NULL || strncmp(written, "file:", 5) != 0
               ? NULL
               : written + 5 + strspn(written + 5, " ");
}

const char *conf_env_of(const char *written)
{
    return written == NULL || strncmp(written, "env:", 4) != 0 ? NULL : written + 4;
}

bool conf_whole_path(const char *path, char out[CONF_PATH_MAX])
{
    const char *home = strncmp(path, "~/", 2) == 0 ? home_folder() : "";

    if (path[0] != '/' && home[0] != '/')
        return false;
    return snprintf(out, CONF_PATH_MAX, "%s%s", home, home[0] == '/' ? path + 1 : path) <
           CONF_PATH_MAX;
}

struct conf_file {
    struct conf_file *next;
    struct stat was; /* all zero: the file could not be opened */
    char path[];
};

void conf_note_file(struct conf *conf, const char *path, FILE *file)
{
    size_t room = strlen(path) + 1;
    struct conf_file *noted = calloc(1, sizeof(*noted) + room);

    if (noted == NULL)
        return; /* changes of the file go unseen: no reason to refuse a good file */
    memcpy(noted->path, path, room);
    if (file == NULL || fstat(fileno(file), &noted->was) != 0)
        memset(&noted->was, 0, sizeof(noted->was));
    noted->next = conf->files;
    conf->files = noted;
}

void conf_free_files(struct conf *conf)
{
    while (conf->files != NULL) {
        struct conf_file *next = conf->files->next;

        free(conf->files);
        conf->files = next;
    }
}

/* Returns whether a file is unchanged. Writing in place keeps the inode; replacing a file may keep
 * size and time; a change of mode or owner changes st_ctim alone. */
static bool same_file(const struct stat *a, const struct stat *b)
{
    return a->st_dev == b->st_dev && a->st_ino == b->st_ino && a->st_size == b->st_size &&
           memcmp(&a->st_mtim, &b->st_mtim, sizeof(a->st_mtim)) == 0 &&
           memcmp(&a->st_ctim, &b->st_ctim, sizeof(a->st_ctim)) == 0;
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
