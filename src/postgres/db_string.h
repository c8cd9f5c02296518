/* db_string.h: connection strings as hosts, frameworks and people write them, for db_session.c and
 * db_place.c alone: a URL in quotation marks, after psql or DATABASE_URL=, for another language's
 * driver, or with another program's parameters. Translates the string for the loaded libpq, or says
 * what is wrong, in words that cannot repeat a password. */
#ifndef HOOKONCE_DB_STRING_H
#define HOOKONCE_DB_STRING_H

#include "common/buf.h"
#include "common/compiler.h"
#include "db_hosts.h"
#include "postgres/db.h"
#include "pq.h"
#include <stdbool.h>

struct db_string {
    struct buf conninfo; /* for libpq; may hold a password */
    struct db_hosts hosts;
    char path[DB_PATH_MAX]; /* the search_path of a parameter that names several schemas, or "" */
    char schema[64];        /* the schema of a parameter that names a single one, or "" */
    bool has_sslmode;       /* conninfo has one */
    bool wants_tls;         /* ssl=true, which conninfo does not have: see db_trust.h */
    char why[DB_WHY_MAX];   /* what is wrong, and what to do */
};

/* Returns false with the reason in why. Call db_string_release in either case. */
bool db_string_read(const struct pq *pq, const char *written, struct db_string *out) MUST_CHECK;
void db_string_release(struct db_string *s);

#endif
