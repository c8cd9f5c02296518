#include "db_trust.h"

#include "common/ca_bundle.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define NO_SSLMODE "-"

/* Returns the options together with those from the environment and a service file. libpq merges
 * them only for a connection, so this begins one that its invalid channel_binding ends before any
 * network access. The user and the password save libpq from looking them up.
 * libpq's default sslmode cannot be told from a written one, so NO_SSLMODE takes its place. */
static PQconninfoOption *effective_options(const struct pq *pq, const char *conninfo)
{
    const char *const keys[] = {"dbname", "channel_binding", "user", "password", NULL};
    const char *const values[] = {conninfo, "-", "-", "-", NULL};
    const bool replaced = getenv("PGSSLMODE") == NULL;
    PGconn *conn;
    PQconninfoOption *options;

    if (replaced && setenv("PGSSLMODE", NO_SSLMODE, 1) != 0)
        return NULL;
    conn = db_files_connect(pq, keys, values);
    if (replaced)
        unsetenv("PGSSLMODE");
    options = pq->PQconninfo(conn);
    pq->PQfinish(conn);
    return options;
}

static bool option_is(const PQconninfoOption *options, const char *keyword, const char *wanted)
{
    const char *value = pq_option(options, keyword);

    return strcmp(value != NULL ? value : "", wanted) == 0;
}

static bool allows_clear_text(const PQconninfoOption *options)
{
    return option_is(options, "sslmode", NO_SSLMODE) || option_is(options, "sslmode", "disable") ||
           option_is(options, "sslmode", "allow") || option_is(options, "sslmode", "prefer");
}

static bool verifies(const PQconninfoOption *options, bool is_public, bool needs_tls)
{
    if (option_is(options, "sslrootcert", "system"))
        return needs_tls || !option_is(options, "sslmode", "disable");
    return option_is(options, "sslmode", "verify-full") ||
           (is_public && option_is(options, "sslmode", NO_SSLMODE));
}

static bool wants_system_cas(const PQconninfoOption *options, const char *ca_file)
{
    return option_is(options, "sslrootcert", "system") ||
           (option_is(options, "sslrootcert", "") && access(ca_file, F_OK) != 0);
}

bool db_trust_choose(const struct pq *pq, const struct db_string *string, bool is_public,
                     struct db_trust *trust)
{
    PQconninfoOption *options = effective_options(pq, string->conninfo.data);
    const bool needs_tls = string->wants_tls && !string->has_sslmode;
    char *ca_file = trust->files.path[DB_FILE_CA];

    if (options == NULL)
        return false;
    db_files_find(options, &trust->files);
    if (verifies(options, is_public, needs_tls)) {
        const char *bundle = wants_system_cas(options, ca_file) ? ca_bundle() : NULL;

        trust->sslmode = "verify-full";
        if (bundle != NULL)
            snprintf(ca_file, PATH_MAX, "%s", bundle);
    } else {
        trust->lacks_sslmode = option_is(options, "sslmode", NO_SSLMODE);
        if (needs_tls && allows_clear_text(options))
            trust->sslmode = "require";
    }
    pq->PQconninfoFree(options);
    return true;
}
