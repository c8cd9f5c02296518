/* Checks secret files for programs that do not read secrets. */
#include "conf_keys.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

const char *conf_file_problem(const struct stat *st)
{
    if (S_ISDIR(st->st_mode))
        return strerror(EISDIR);
    if (S_ISREG(st->st_mode) && st->st_size == 0)
        return "the file is empty";
    return (st->st_mode & S_IROTH) != 0 ? "the file is world-readable" : NULL;
}

/* EACCES is no fault: the responder may run as another user. */
static const char *file_problem(const char *path)
{
    char whole[CONF_PATH_MAX];
    struct stat st;

    if (!conf_whole_path(path, whole))
        return "the path is not absolute";
    if (stat(whole, &st) != 0)
        return errno == EACCES ? NULL : strerror(errno);
    return conf_file_problem(&st);
}

bool conf_secret_file_ok(const char *path, char error[CONF_ERROR_MAX])
{
    const char *problem = file_problem(path);

    if (problem != NULL)
        snprintf(error, CONF_ERROR_MAX, "secret file %s: %s", path, problem);
    return problem == NULL;
}

static bool file_ok(const char *written, char error[CONF_ERROR_MAX])
{
    const char *path = conf_file_of(written);

    return path == NULL || conf_secret_file_ok(path, error);
}

static bool names_file(const char *written, const char *real_path)
{
    const char *path = conf_file_of(written);
    char whole[CONF_PATH_MAX], *real;
    bool same;

    if (path == NULL || !conf_whole_path(path, whole))
        return false;
    real = realpath(whole, NULL);
    same = strcmp(whole, real_path) == 0 || (real != NULL && strcmp(real, real_path) == 0);
    free(real);
    return same;
}

bool conf_reads_secret(const struct conf_endpoint *e, const char *real_path)
{
    for (int i = 0; i < e->written.count; i++) {
        if (names_file(e->written.of[i].text, real_path))
            return true;
    }
    return false;
}

static bool files_ok(const struct conf_secrets *written, char error[CONF_ERROR_MAX])
{
    for (int i = 0; i < written->count; i++) {
        if (!file_ok(written->of[i].text, error))
            return false;
    }
    return true;
}

bool conf_endpoint_files_ok(const struct conf_endpoint *e, char error[CONF_ERROR_MAX])
{
    if (e->has_tenants) /* tenant_survey checks the tenants' own files */
        return conf_is_per_tenant(&e->written_token) || files_ok(&e->written_token, error);
    return files_ok(&e->written, error) && files_ok(&e->written_key, error) &&
           files_ok(&e->written_token, error);
}

bool conf_sink_files_ok(const struct conf_sink *sink, char error[CONF_ERROR_MAX])
{
    for (int i = 0; i < sink->header_count; i++) {
        if (!file_ok(sink->headers[i].written.text, error))
            return false;
    }
    return files_ok(&sink->written, error) && file_ok(sink->url.text, error);
}
