/* db_trust.h: decides which files a connection uses, whether it verifies the server, and when it
 * trusts the system's CAs, for the files db*.c alone. libpq trusts none by default, and before
 * version 16 takes sslrootcert=system for a file name. */
#ifndef HOOKONCE_DB_TRUST_H
#define HOOKONCE_DB_TRUST_H

#include "db_files.h"
#include "db_string.h"
#include "pq.h"
#include <stdbool.h>

/* Values that override those of a connection string. */
struct db_trust {
    const char *sslmode; /* a literal; NULL overrides nothing */
    struct db_files files;
    bool lacks_sslmode; /* nobody has chosen one, so it must not reach a public address */
};

/* Chooses verify-full for sslrootcert=system, and if the server is_public and neither the
 * connection string, PGSSLMODE nor a service file has an sslmode. verify-full gets the system's CAs
 * if the user has no CA file. No weaker mode gets them: it would accept anybody's certificate.
 * ssl=true only raises a weaker mode to require, unless the string itself has an sslmode.
 * trust must be zeroed. Returns false without memory. */
bool db_trust_choose(const struct pq *pq, const struct db_string *string, bool is_public,
                     struct db_trust *trust) MUST_CHECK;

#endif
