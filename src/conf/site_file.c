#include "conf/site_file.h"

#include "conf_keys.h"

#include <string.h>

static bool uses_directory;

bool site_file_is_named(const char *name)
{
    const char *suffix = strrchr(name, '.');

    return name[0] != '.' && strchr(name, '/') == NULL && suffix != NULL &&
           strcmp(suffix, SITE_FILE_SUFFIX) == 0;
}

static bool name_of(const char *path, char name[CONF_PATH_MAX])
{
    const char *slash = strrchr(path, '/'), *file = slash != NULL ? slash + 1 : path;

    if (!site_file_is_named(file))
        return false;
    snprintf(name, CONF_PATH_MAX, "%.*s", (int)(strlen(file) - strlen(SITE_FILE_SUFFIX)), file);
    return true;
}

bool site_file_belongs_to(const char *path, const char *site)
{
    char name[CONF_PATH_MAX];

    return name_of(path, name) && strcmp(name, site) == 0;
}

void site_file_use_directory(void)
{
    uses_directory = true;
}

void conf_name_site(struct conf *conf, const char *path)
{
    char name[CONF_PATH_MAX];

    if (uses_directory && name_of(path, name))
        conf->site = conf_keep(conf, name);
}
