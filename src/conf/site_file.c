#include "conf/site_file.h"

#include <string.h>

bool site_file_is_named(const char *name)
{
    const char *suffix = strrchr(name, '.');

    return name[0] != '.' && strchr(name, '/') == NULL && suffix != NULL &&
           strcmp(suffix, SITE_FILE_SUFFIX) == 0;
}
