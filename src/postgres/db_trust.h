/* db_trust.h: decides which files a connection uses, and when it trusts the system's CAs, for the
 * files db*.c alone. libpq trusts none by default, and before version 16 takes sslrootcert=system
 * for a file name. */
#ifndef HOOKONCE_DB_TRUST_H
#define HOOKONCE_DB_TRUST_H

#include "db_files.h"
#include "pq.h"
#include <stdbool.h>

/* Values that override those of a connection string. */
struct db_trust {
    const char *sslmode; /* a literal; NULL overrides nothing */
    struct db_files files;
};

/* Chooses verify-full with the system's CAs for sslrootcert=system, and for sslmode=verify-full if
 * the user has no CA file. No weaker mode gets these CAs: it would accept anybody's certificate.
 * trust must be zeroed. Returns false without memory. */
bool db_trust_choose(const struct pq *pq, const char *conninfo, struct db_trust *trust) MUST_CHECK;

#endif
