#include "site_list.h"

#include "common/fd.h"
#include "common/log.h"
#include "common/text.h"
#include "conf/site_file.h"
#include "site_output.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static int is_site(const struct dirent *entry)
{
    return site_file_is_named(entry->d_name);
}

static int by_name(const struct dirent **a, const struct dirent **b)
{
    return strcmp((*a)->d_name, (*b)->d_name);
}

/* A name with control characters or invalid UTF-8 is escaped, which keeps it distinct. */
static char *name_of(const char *file)
{
    char name[4 * NAME_MAX + 5];
    size_t len = strlen(file) - strlen(SITE_FILE_SUFFIX);

    text_clean(name, sizeof(name), file, sizeof(name), 0);
    if (strcmp(name, file) == 0)
        return strndup(file, len);
    log_escape(name, sizeof(name), file, len);
    return strdup(name);
}

static void free_entry(struct site_entry *site)
{
    site_output_free(site->output);
    if (site->schedule != NULL && site->schedule->wake_fd >= 0)
        close(site->schedule->wake_fd);
    free(site->schedule);
    free(site->name);
    free(site->file);
    free(site);
}

static struct site_entry *new_entry(const char *file)
{
    struct site_entry *site = calloc(1, sizeof(*site));

    if (site == NULL)
        return NULL;
    site->file = strdup(file);
    site->name = name_of(file);
    site->schedule = calloc(1, sizeof(*site->schedule));
    if (site->schedule != NULL)
        site->schedule->wake_fd = -1;
    if (site->file != NULL && site->name != NULL && site->schedule != NULL)
        return site;
    free_entry(site);
    return NULL;
}

static void note_change(struct site_entry *site, int directory)
{
    struct site_schedule *s = site->schedule;
    struct stat st;

    s->removed = false;
    if (fstatat(directory, site->file, &st, AT_SYMLINK_NOFOLLOW) != 0)
        return;
    s->changed |= st.st_ino != s->inode || st.st_ctim.tv_sec != s->ctime.tv_sec ||
                  st.st_ctim.tv_nsec != s->ctime.tv_nsec;
    s->inode = st.st_ino;
    s->ctime = st.st_ctim;
}

static void drop_entry(struct site_entry *site, struct site_list *merged)
{
    site->schedule->removed = true;
    if (site->schedule->running)
        merged->of[merged->count++] = site;
    else
        free_entry(site);
}

/* Merges the old list with the directory's files; both are sorted by name. Returns false if an
 * entry is missing for lack of memory. */
static bool merge(const struct site_list *old, struct dirent **files, int count, int directory,
                  struct site_list *merged)
{
    bool complete = true;
    int next = 0;

    for (int i = 0; i < count; i++) {
        struct site_entry *site;

        while (next < old->count && strcmp(old->of[next]->file, files[i]->d_name) < 0)
            drop_entry(old->of[next++], merged);
        if (next < old->count && strcmp(old->of[next]->file, files[i]->d_name) == 0)
            site = old->of[next++];
        else
            site = new_entry(files[i]->d_name);
        complete = complete && site != NULL;
        if (site == NULL)
            continue;
        note_change(site, directory);
        merged->of[merged->count++] = site;
    }
    while (next < old->count)
        drop_entry(old->of[next++], merged);
    return complete;
}

bool site_list_scan(struct site_list *list, const char *directory)
{
    struct dirent **files;
    struct site_list merged = {0};
    SCOPED_FD fd = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    int count, error;
    bool complete = false;

    if (fd < 0)
        return false;
    count = scandir(directory, &files, is_site, by_name);
    error = count < 0 ? errno : ENOMEM;
    if (count >= 0)
        merged.of = calloc((size_t)count + (size_t)list->count + 1, sizeof(struct site_entry *));
    if (merged.of != NULL) {
        complete = merge(list, files, count, fd, &merged);
        free(list->of);
        *list = merged;
    }
    for (int i = 0; i < count; i++)
        free(files[i]);
    if (count >= 0)
        free(files);
    errno = error;
    return complete;
}

void site_list_release(struct site_list *list)
{
    for (int i = 0; i < list->count; i++)
        free_entry(list->of[i]);
    free(list->of);
    *list = (struct site_list){0};
}
