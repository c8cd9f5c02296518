#include "common/trusted_path.h"

#include <errno.h>
#include <limits.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum { LINKS_MAX = 40, OTHERS_WRITE = S_IWGRP | S_IWOTH };

/* Resolves a path as the kernel does, one name at a time. */
struct walk {
    uid_t user;          /* who will open the path */
    char done[PATH_MAX]; /* without links; "": the root */
    char rest[PATH_MAX];
    struct stat st; /* of done */
    int links;
    char *why;
};

PRINTF_LIKE(2, 3) static bool fail(const struct walk *w, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    vsnprintf(w->why, TRUSTED_PATH_WHY_MAX, format, args);
    va_end(args);
    return false;
}

static bool unreadable(const struct walk *w, const char *path, int error)
{
    return fail(w, "%s cannot be read: %s", path, strerror(error));
}

/* In a sticky directory, such as /tmp, others can add entries but cannot replace ours. */
static bool check_entry(const struct walk *w, const char *path, const struct stat *st)
{
    bool sticky = S_ISDIR(st->st_mode) && (st->st_mode & S_ISVTX) != 0;

    if (st->st_uid != 0 && st->st_uid != w->user)
        return fail(w,
                    "%s belongs to uid %ld, who could replace the configuration of a site "
                    "that runs as uid %ld: change the owner",
                    path, (long)st->st_uid, (long)w->user);
    if (!S_ISLNK(st->st_mode) && !sticky && (st->st_mode & OTHERS_WRITE) != 0)
        return fail(w, "%s is writable by its group or by others: chmod go-w it", path);
    if (!S_ISDIR(st->st_mode) && st->st_nlink > 1 && (w->st.st_mode & OTHERS_WRITE) != 0)
        return fail(w, "%s is a hard link in a shared directory: use a copy", path);
    return true;
}

static bool start_at_root(struct walk *w)
{
    w->done[0] = '\0';
    return lstat("/", &w->st) == 0 ? check_entry(w, "/", &w->st) : unreadable(w, "/", errno);
}

static bool follow_link(struct walk *w, const char *link)
{
    char target[PATH_MAX];
    ssize_t len = readlink(link, target, sizeof(target));

    if (len <= 0 || ++w->links > LINKS_MAX)
        return unreadable(w, link, len < 0 ? errno : ELOOP);
    if ((size_t)len + strlen(w->rest) >= sizeof(w->rest))
        return unreadable(w, link, ENAMETOOLONG);
    memmove(w->rest + len, w->rest, strlen(w->rest) + 1);
    memcpy(w->rest, target, (size_t)len);
    return target[0] != '/' || start_at_root(w);
}

static bool step(struct walk *w)
{
    const char *name = w->rest + strspn(w->rest, "/");
    int len = (int)strcspn(name, "/");
    char path[PATH_MAX];
    struct stat st;

    if (snprintf(path, sizeof(path), "%s/%.*s", w->done, len, name) >= (int)sizeof(path))
        return unreadable(w, w->done, ENAMETOOLONG);
    memmove(w->rest, name + len, strlen(name + len) + 1);
    if (lstat(path, &st) != 0)
        return unreadable(w, path, errno);
    if (!check_entry(w, path, &st))
        return false;
    if (S_ISLNK(st.st_mode))
        return follow_link(w, path);
    memcpy(w->done, path, strlen(path) + 1);
    w->st = st;
    return true;
}

bool trusted_path(const char *path, uid_t user, char why[TRUSTED_PATH_WHY_MAX])
{
    struct walk w = {.user = user, .why = why};
    bool good = start_at_root(&w);

    snprintf(w.rest, sizeof(w.rest), "%s", path);
    while (good && w.rest[0] != '\0')
        good = step(&w);
    return good;
}
