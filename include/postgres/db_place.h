/* db_place.h: the host, port, database and user of a connection string, and the files that it
 * names. setup changes the place to connect to the same server as its administrator. Never holds a
 * password. */
#ifndef HOOKONCE_DB_PLACE_H
#define HOOKONCE_DB_PLACE_H

#include "common/buf.h"
#include "common/compiler.h"
#include <limits.h>
#include <stdbool.h>
#include <stdint.h>

#define DB_PLACE_MAX 256

struct db_place {
    char host[DB_PLACE_MAX], port[DB_PLACE_MAX]; /* "": libpq's default */
    char dbname[DB_PLACE_MAX], user[DB_PLACE_MAX];
};

/* Reads a connection string as libpq does. Returns false when the string cannot be read, a part is
 * too long, or libpq is missing. */
bool db_place_read(const char *conninfo, struct db_place *place) MUST_CHECK;
/* Appends a connection string that leads to the place. */
void db_place_write(const struct db_place *place, struct buf *out);

/* Computes a digest of all that chooses the inbox in a connection string: the place, the address,
 * the service, the options and the schema. Returns false as db_place_read does, but not for a long
 * part. */
bool db_place_digest(const char *conninfo, uint64_t *digest) MUST_CHECK;

struct db_place_file {
    const char *keyword; /* a literal, such as "sslrootcert" */
    char path[PATH_MAX]; /* as written */
};

/* Finds the first file of a connection string whose path matches. Returns false if there is none,
 * or the string cannot be read. */
bool db_place_find_file(const char *conninfo, bool (*matches)(const char *path),
                        struct db_place_file *file) MUST_CHECK;

#endif
