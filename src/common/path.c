#include "common/path.h"

#include "common/jsontext.h"

#include <stdlib.h>
#include <string.h>

enum { INDEX_DIGITS = 6 };

const char *path_check(const char *path, size_t len)
{
    if (len == 0)
        return "has an empty path: name a member, such as data.id";
    if (len > PATH_LEN_MAX)
        return "must be shorter: a path has at most 4096 bytes";
    for (size_t at = 0, bytes; at < len; at += bytes) {
        const unsigned char c = (unsigned char)path[at];

        bytes = c < 0x80 ? 1 : jsontext_utf8(path + at, len - at);
        if (bytes == 0)
            return "has a path that is not valid UTF-8: save the file as UTF-8";
    }
    return NULL;
}

static enum path_kind kind_of(const struct path_step *step)
{
    const size_t sign = step->name[0] == '-' || step->name[0] == '+';
    size_t end = sign;

    while (step->name[end] >= '0' && step->name[end] <= '9')
        end++;
    if (end == sign || end < step->len)
        return PATH_NAME;
    return sign == 0 && end <= INDEX_DIGITS ? PATH_INDEX : PATH_SIGNED;
}

const char *path_step(const char *path, struct path_step *step)
{
    size_t len = 0;

    for (; *path != '\0' && *path != '.'; path++) {
        path += path[0] == '\\' && path[1] == '.';
        if (len < PATH_LEN_MAX)
            step->name[len++] = *path;
    }
    step->name[len] = '\0';
    step->len = len;
    step->kind = kind_of(step);
    step->index = step->kind == PATH_NAME ? 0 : strtol(step->name, NULL, 10);
    return *path == '.' ? path + 1 : NULL;
}

int path_last(const char *path, struct path_step *step)
{
    int count = 1;

    while ((path = path_step(path, step)) != NULL)
        count++;
    return count;
}

bool path_is_plain(const char *path)
{
    struct path_step step;

    while (path != NULL) {
        path = path_step(path, &step);
        if (step.kind == PATH_SIGNED || memchr(step.name, '.', step.len) != NULL)
            return false;
    }
    return true;
}
