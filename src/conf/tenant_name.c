/* The names of tenants, and the files that they select. */
#include "conf/tenant.h"

#include "conf_keys.h"

#include <ctype.h>
#include <errno.h>
#include <string.h>
#include <strings.h>

const char *tenant_of(const char *endpoint)
{
    const char *slash = strchr(endpoint, '/');

    return slash == NULL ? NULL : slash + 1;
}

bool tenant_same_section(const char *a, const char *b)
{
    size_t len = strcspn(a, "/");

    return strcspn(b, "/") == len && memcmp(a, b, len) == 0;
}

bool tenant_selects(const char *filter, const char *endpoint)
{
    size_t len = strlen(filter);

    return strncmp(filter, endpoint, len) == 0 && (endpoint[len] == '\0' || endpoint[len] == '/');
}

bool tenant_named_in(const char *text)
{
    return text != NULL && strstr(text, CONF_TENANT_PART) != NULL;
}

void tenant_expand(const char *text, const char *tenant, struct buf *out)
{
    for (const char *part; (part = strstr(text, CONF_TENANT_PART)) != NULL;) {
        buf_add(out, text, (size_t)(part - text));
        buf_text(out, tenant);
        text = part + strlen(CONF_TENANT_PART);
    }
    buf_text(out, text);
}

bool conf_is_tenant_name(const char *name)
{
    return conf_plain_name(name, CONF_TENANT_MAX) && isalnum((unsigned char)name[0]) &&
           strcasecmp(name, "healthz") != 0;
}

bool conf_tenant_file(const char *written, const char *tenant, char path[CONF_PATH_MAX])
{
    const char *part = strstr(written, CONF_TENANT_PART), *file = conf_file_of(written);
    char given[CONF_PATH_MAX];

    if (part == NULL || file == NULL)
        return false;
    return snprintf(given, sizeof(given), "%.*s%s%s", (int)(part - file), file, tenant,
                    part + strlen(CONF_TENANT_PART)) < CONF_PATH_MAX &&
           conf_absolute_path(given, path);
}

void conf_tenant_directory(const struct conf_endpoint *section, char path[CONF_PATH_MAX])
{
    char *mark;

    /* A line feed marks the position of {tenant}: no path in a configuration can contain one. */
    mark = conf_tenant_file(section->written.of[0].text, "\n", path) ? strchr(path, '\n') : NULL;
    *(mark != NULL ? mark : path) = '\0';
}

/* On a case-insensitive file system, every spelling of a name would be a separate tenant with the
 * same secret, and a captured request could be applied once for each. Returns whether a name is
 * such an alias of the lower-case name. */
static bool is_other_spelling(const char *written, const char *name, const struct stat *file)
{
    char lower[CONF_TENANT_MAX + 1] = "", path[CONF_PATH_MAX];
    struct stat st;

    for (size_t i = 0; i < CONF_TENANT_MAX && name[i] != '\0'; i++)
        lower[i] = (char)tolower((unsigned char)name[i]);
    return strcmp(lower, name) != 0 && conf_tenant_file(written, lower, path) &&
           lstat(path, &st) == 0 && st.st_dev == file->st_dev && st.st_ino == file->st_ino;
}

bool conf_tenant_missing(const struct conf_endpoint *section, const char *name)
{
    const char *written = section->written.of[0].text;
    char path[CONF_PATH_MAX];
    struct stat st;

    if (!conf_is_tenant_name(name) || !conf_tenant_file(written, name, path))
        return true;
    if (lstat(path, &st) == 0)
        return is_other_spelling(written, name, &st);
    if (errno != ENOENT && errno != ENOTDIR)
        return false;
    conf_tenant_directory(section, path);
    return stat(path, &st) == 0; /* with its final slash, only a directory matches */
}
