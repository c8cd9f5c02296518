#include "db_files.h"

#include "common/user.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define NO_HOME "/nonexistent"

static const struct {
    const char *keyword;
    const char *usual; /* libpq's default, below the home directory; NULL: none */
} parameters[DB_FILES] = {
    [DB_FILE_CA] = {"sslrootcert", ".postgresql/root.crt"},
    [DB_FILE_CERTIFICATE] = {"sslcert", ".postgresql/postgresql.crt"},
    [DB_FILE_KEY] = {"sslkey", ".postgresql/postgresql.key"},
    [DB_FILE_CRL] = {"sslcrl", ".postgresql/root.crl"},
    [DB_FILE_CRL_DIRECTORY] = {"sslcrldir", NULL},
    [DB_FILE_PASSWORDS] = {"passfile", ".pgpass"},
    [DB_FILE_KEY_LOG] = {"sslkeylogfile", NULL}, /* libpq 18 writes it */
};

const char *db_file_keyword(enum db_file file)
{
    return parameters[file].keyword;
}

/* sslrootcert=system names the system's CAs, and sslkey=ENGINE:KEY a key in an OpenSSL engine. */
bool db_file_is_path(enum db_file file, const char *value)
{
    return value[0] != '\0' && !(file == DB_FILE_CA && strcmp(value, "system") == 0) &&
           !(file == DB_FILE_KEY && strchr(value, ':') != NULL);
}

bool db_file_is_relative(const char *keyword, const char *value)
{
    for (enum db_file file = 0; file < DB_FILES; file++) {
        if (strcmp(keyword, parameters[file].keyword) == 0)
            return db_file_is_path(file, value) && value[0] != '/' && strncmp(value, "~/", 2) != 0;
    }
    return false;
}

/* Writes the path of a file in a directory, which may be NULL. Returns whether the file exists. */
static bool exists_in(const char *directory, const char *name, char path[PATH_MAX])
{
    return snprintf(path, PATH_MAX, "%s/%s", directory != NULL ? directory : NO_HOME, name) <
               PATH_MAX &&
           access(path, F_OK) == 0;
}

/* Returns HOME, unless it is another user's, inherited through sudo or su. A container's HOME may
 * belong to root, and its user may have no account. */
static const char *home_variable(void)
{
    const char *home = getenv("HOME");
    struct stat st;

    if (home == NULL || home[0] == '\0' || stat(home, &st) != 0)
        return NULL;
    return st.st_uid == geteuid() || st.st_uid == 0 || user_home() == NULL ? home : NULL;
}

/* Writes the path of a file in the home directory, or in HOME if only that has it. Returns whether
 * the file exists. */
static bool find_at_home(const char *name, char path[PATH_MAX])
{
    if (exists_in(user_home(), name, path) || exists_in(home_variable(), name, path))
        return true;
    return exists_in(user_home(), name, path);
}

/* Returns whether HOME has a usable secret file. Only its owner and root can read such a file, so
 * it does not matter who owns HOME. */
static bool has_private_file(enum db_file file, char path[PATH_MAX])
{
    struct stat st;

    return exists_in(getenv("HOME"), parameters[file].usual, path) && access(path, R_OK) == 0 &&
           stat(path, &st) == 0 && (st.st_mode & (S_IRWXG | S_IRWXO)) == 0;
}

/* Credentials are taken from HOME first, as by psql. A certificate comes from where its key is.
 * libpq does without a default file that is missing, but gives up TLS if it may not look for it. */
static void find_default(enum db_file file, char path[PATH_MAX])
{
    const enum db_file secret = file == DB_FILE_CERTIFICATE ? DB_FILE_KEY : file;
    const char *name = parameters[file].usual;

    if ((secret == DB_FILE_PASSWORDS || secret == DB_FILE_KEY) && has_private_file(secret, path) &&
        exists_in(getenv("HOME"), name, path))
        return;
    if (!find_at_home(name, path) && errno == EACCES)
        snprintf(path, PATH_MAX, NO_HOME "/%s", name);
}

/* A relative path that the working directory lacks is tried in the home directory, which is where
 * cron and a login start. */
static void find_named(const char *value, char path[PATH_MAX])
{
    if (strncmp(value, "~/", 2) == 0)
        (void)exists_in(user_home(), value + 2, path);
    else if (value[0] == '/' || access(value, F_OK) == 0 || !exists_in(user_home(), value, path))
        snprintf(path, PATH_MAX, "%s", value);
}

static void check_named(enum db_file file, struct db_files *files)
{
    const char *keyword = parameters[file].keyword, *path = files->path[file];
    char user[USER_NAME_MAX];
    struct stat st;

    if (file == DB_FILE_KEY_LOG || files->problem[0] != '\0')
        return;
    if (access(path, R_OK) != 0) {
        const char *why = strerror(errno);

        snprintf(files->problem, sizeof(files->problem), "%s: %.160s cannot be read by %s (%s)",
                 keyword, path, user_name(user), why);
    } else if (file == DB_FILE_PASSWORDS && stat(path, &st) == 0 && S_ISREG(st.st_mode) &&
               (st.st_mode & (S_IRWXG | S_IRWXO)) != 0) {
        snprintf(
            files->problem, sizeof(files->problem),
            "%s: %.160s is ignored unless it has mode 600 and belongs to the user who connects",
            keyword, path);
    }
}

static const char *value_of(const PQconninfoOption *options, enum db_file file)
{
    const char *value = pq_option(options, parameters[file].keyword);

    return value != NULL && value[0] != '\0' ? value : NULL;
}

static bool has_default(const PQconninfoOption *options, enum db_file file)
{
    return parameters[file].usual != NULL &&
           (file != DB_FILE_CRL || value_of(options, DB_FILE_CRL_DIRECTORY) == NULL);
}

/* libpq ignores a password file that others can read or that is not a regular file, and prints a
 * warning. While that would wait for the reader of standard error, libpq is not told of the file.
 */
static void avoid_blocking_warning(char path[PATH_MAX])
{
    struct pollfd log = {STDERR_FILENO, POLLOUT, 0};
    struct stat st;

    if (stat(path, &st) != 0 || (S_ISREG(st.st_mode) && (st.st_mode & (S_IRWXG | S_IRWXO)) == 0))
        return;
    if (poll(&log, 1, 0) == 0)
        snprintf(path, PATH_MAX, NO_HOME "/%s", parameters[DB_FILE_PASSWORDS].usual);
}

void db_files_find(const PQconninfoOption *options, struct db_files *files)
{
    files->problem[0] = '\0';
    for (enum db_file file = 0; file < DB_FILES; file++) {
        const char *value = value_of(options, file);

        files->path[file][0] = '\0';
        if (value == NULL && has_default(options, file)) {
            find_default(file, files->path[file]);
        } else if (value != NULL && db_file_is_path(file, value)) {
            find_named(value, files->path[file]);
            check_named(file, files);
        }
    }
    avoid_blocking_warning(files->path[DB_FILE_PASSWORDS]);
}

/* No parameter names the service file, only a variable. It is removed again, because a child
 * process may become another user. */
PGconn *db_files_connect(const struct pq *pq, const char *const *keys, const char *const *values)
{
    char path[PATH_MAX];
    const bool named = getenv("PGSERVICEFILE") == NULL && find_at_home(".pg_service.conf", path) &&
                       setenv("PGSERVICEFILE", path, 1) == 0;
    PGconn *conn = pq->PQconnectStartParams(keys, values, 1);

    if (named)
        unsetenv("PGSERVICEFILE");
    return conn;
}
