/* The paths of endpoints, whose segments may be {tenant} and, at the end, {secret}. */
#include "conf_keys.h"

#include <string.h>

/* Returns a path's length without a final slash; "/" keeps the slash. */
static size_t path_len(const char *path)
{
    size_t len = strlen(path);

    return len > 1 && path[len - 1] == '/' ? len - 1 : len;
}

size_t conf_before_secret(const char *path)
{
    size_t len = path == NULL ? 0 : path_len(path), part = strlen(SCHEME_SECRET_PART);

    return len > part && path[len - part - 1] == '/' &&
                   memcmp(path + len - part, SCHEME_SECRET_PART, part) == 0
               ? len - part
               : 0;
}

static bool at_end(const char *rest)
{
    return rest[0] == '\0' || strcmp(rest, "/") == 0;
}

static bool is_tenant(const char *segment)
{
    size_t len = strlen(CONF_TENANT_PART);

    return strcspn(segment, "/") == len && strncmp(segment, CONF_TENANT_PART, len) == 0;
}

static bool is_placeholder(const char *segment)
{
    size_t len = strlen(SCHEME_SECRET_PART);

    return is_tenant(segment) ||
           (strncmp(segment, SCHEME_SECRET_PART, len) == 0 && at_end(segment + len));
}

/* rest begins with a slash. Returns what follows its first segment. */
static const char *next_segment(const char *rest)
{
    return rest + 1 + strcspn(rest + 1, "/");
}

const char *conf_check_placeholders(const char *path)
{
    static const char wrong[] =
        "may contain { only in a final /{secret}, and in one segment /{tenant}";
    const char *tenant = strstr(path, CONF_TENANT_PART);

    if (tenant == NULL)
        return strchr(path, '{') != NULL && conf_before_secret(path) == 0 ? wrong : NULL;
    for (const char *at = strchr(path, '{'); at != NULL; at = strchr(at + 1, '{')) {
        if (at == path || at[-1] != '/' || !is_placeholder(at) || (is_tenant(at) && at != tenant))
            return wrong;
    }
    return NULL;
}

bool conf_same_path(const char *a, const char *b)
{
    return path_len(a) == path_len(b) && memcmp(a, b, path_len(a)) == 0;
}

bool conf_path_matches(const char *pattern, const char *path, const char **tenant)
{
    for (; !at_end(pattern); pattern = next_segment(pattern), path = next_segment(path)) {
        size_t len = path[0] == '/' ? strcspn(path + 1, "/") : 0;

        if (len == 0 || (!is_placeholder(pattern + 1) &&
                         (strcspn(pattern + 1, "/") != len || memcmp(pattern, path, len + 1) != 0)))
            return false;
        if (tenant != NULL && is_tenant(pattern + 1))
            *tenant = path + 1;
    }
    return at_end(path);
}

bool conf_path_precedes(const char *a, const char *b)
{
    for (; !at_end(a) && !at_end(b); a = next_segment(a), b = next_segment(b)) {
        if (is_placeholder(a + 1) != is_placeholder(b + 1))
            return is_placeholder(b + 1);
    }
    return false;
}
