#include "site_directory.h"

#include "common/trusted_path.h"
#include "conf/site_file.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

_Static_assert(CONF_ERROR_MAX >= TRUSTED_PATH_WHY_MAX, "trusted_path writes the error");

static bool is_site_of(const char *directory, const char *path)
{
    size_t len = strlen(directory);

    while (len > 0 && directory[len - 1] == '/')
        len--;
    if (strncmp(path, directory, len) != 0 || path[len] != '/')
        return false;
    return site_file_is_named(path + len + strspn(path + len, "/")) &&
           (access(path, F_OK) == 0 || (errno != ENOENT && errno != ENAMETOOLONG));
}

enum status site_directory_admit(const char *path, char error[CONF_ERROR_MAX])
{
    const char *directory = getenv("HOOKONCE_SITES");

    if (directory == NULL || directory[0] == '\0')
        return ST_OK;
    site_file_use_directory();
    if (directory[0] != '/' || access(directory, X_OK) != 0) {
        snprintf(error, CONF_ERROR_MAX, "HOOKONCE_SITES=%.400s: %s", directory,
                 directory[0] != '/' ? "not an absolute path" : strerror(errno));
        return ST_CONF;
    }
    if (!is_site_of(directory, path)) {
        snprintf(error, CONF_ERROR_MAX, "HOOKONCE_CONF=%.400s is not a site in %.400s", path,
                 directory);
        return ST_PATH;
    }
    return trusted_path(path, geteuid(), error) ? ST_OK : ST_CONF;
}
