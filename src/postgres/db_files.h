/* db_files.h: finds the files of a connection, such as its CA certificate, for the files db*.c
 * alone. Left to libpq, they would depend on HOME and on the working directory, which CGI, cron,
 * sudo and systemd each set differently. As in the configuration, the home directory is the one
 * that the password database gives for the process's user. */
#ifndef HOOKONCE_DB_FILES_H
#define HOOKONCE_DB_FILES_H

#include "pq.h"
#include <limits.h>
#include <stdbool.h>

#define DB_FILE_PROBLEM_MAX 320

enum db_file {
    DB_FILE_CA,
    DB_FILE_CERTIFICATE,
    DB_FILE_KEY,
    DB_FILE_CRL,
    DB_FILE_CRL_DIRECTORY,
    DB_FILE_PASSWORDS,
    DB_FILE_KEY_LOG,
    DB_FILES
};

struct db_files {
    char path[DB_FILES][PATH_MAX]; /* for libpq; "": the parameter stays as it is */
    /* Why a file that a parameter names cannot be used, or "". libpq often goes on without it. */
    char problem[DB_FILE_PROBLEM_MAX];
};

/* Returns libpq's name of a file's parameter. */
const char *db_file_keyword(enum db_file file);
/* Returns whether a value of a file's parameter is a path, and not empty or a special word. */
bool db_file_is_path(enum db_file file, const char *value);
/* Returns whether a parameter names a file by a path that begins with neither / nor ~/. */
bool db_file_is_relative(const char *keyword, const char *value);

/* Finds the files that a connection's options name, and the default files of the others. */
void db_files_find(const PQconninfoOption *options, struct db_files *files);

/* PQconnectStartParams, with the user's own ~/.pg_service.conf. dbname is a connection string. */
PGconn *db_files_connect(const struct pq *pq, const char *const *keys, const char *const *values);

#endif
