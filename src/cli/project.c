#include "cli/project.h"

#include "common/fd.h"

#include <dirent.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { NUMBER_MAX = 1000000 };

static bool first_state(char path[CONF_PATH_MAX])
{
    const char *base = getenv("XDG_STATE_HOME"), *rest = "hookonce";

    if (base == NULL || base[0] != '/') {
        /* Root's servers run as another user, who cannot enter root's home. */
        base = geteuid() == 0 ? "/var/lib" : getenv("HOME");
        rest = geteuid() == 0 ? "hookonce-serve" : ".local/state/hookonce";
    }
    return base != NULL && base[0] == '/' &&
           snprintf(path, CONF_PATH_MAX, "%s/%s", base, rest) < CONF_PATH_MAX;
}

void project_read_path(const struct project *project, const char *name, char path[PATH_MAX])
{
    char file[CONF_PATH_MAX + 16];
    ssize_t len;
    SCOPED_FD fd = -1;

    snprintf(file, sizeof(file), "%s/%s", project->state, name);
    fd = open(file, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
    len = fd >= 0 ? read(fd, path, PATH_MAX - 1) : 0;
    path[len > 0 ? len - (path[len - 1] == '\n') : 0] = '\0';
}

bool project_at(int number, struct project *project)
{
    size_t len;

    if (!first_state(project->state))
        return false;
    len = strlen(project->state);
    if (number > 1)
        snprintf(project->state + len, CONF_PATH_MAX - len, "-%d", number);
    project->number = number;
    project_read_path(project, PROJECT_FILE, project->directory);
    return true;
}

/* Returns the lowest number above after that a state directory has; NUMBER_MAX if there is none. */
static int next_number(int after)
{
    char parent[CONF_PATH_MAX], *name;
    const struct dirent *entry;
    long next = NUMBER_MAX;
    size_t len;
    DIR *list;

    if (!first_state(parent))
        return NUMBER_MAX;
    if (after == 0 && access(parent, F_OK) == 0)
        return 1;
    name = strrchr(parent, '/');
    *name++ = '\0';
    len = strlen(name);
    list = opendir(parent);
    if (list == NULL)
        return NUMBER_MAX;
    while ((entry = readdir(list)) != NULL) {
        char *end = NULL;
        long number = strncmp(entry->d_name, name, len) == 0 && entry->d_name[len] == '-'
                          ? strtol(entry->d_name + len + 1, &end, 10)
                          : 0;

        if (end != NULL && *end == '\0' && number > after && number < next)
            next = number;
    }
    closedir(list);
    return (int)next;
}

bool project_next(struct project *project)
{
    int number = next_number(project->number);

    return number < NUMBER_MAX && project_at(number, project);
}

bool project_contains(const char *outer, const char *inner)
{
    size_t len = strlen(outer);

    return len > 0 && strncmp(outer, inner, len) == 0 &&
           (inner[len] == '\0' || inner[len] == '/' || outer[len - 1] == '/');
}

bool project_around(const char *directory, struct project *project)
{
    size_t longest = 0;

    for (struct project each = {0}; project_next(&each);) {
        if (project_contains(each.directory, directory) && strlen(each.directory) > longest) {
            longest = strlen(each.directory);
            *project = each;
        }
    }
    return longest > 0;
}
