#include "db_trust.h"

#include "common/ca_bundle.h"

#include <limits.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* Returns the options together with those from the environment and a service file. libpq merges
 * them only for a connection, so this begins one that its invalid channel_binding ends before any
 * network access. The user and the password save libpq from looking them up. */
static PQconninfoOption *effective_options(const struct pq *pq, const char *conninfo)
{
    const char *const keys[] = {"dbname", "channel_binding", "user", "password", NULL};
    const char *const values[] = {conninfo, "-", "-", "-", NULL};
    PGconn *conn = pq->PQconnectStartParams(keys, values, 1);
    PQconninfoOption *options = pq->PQconninfo(conn);

    pq->PQfinish(conn);
    return options;
}

static bool option_is(const PQconninfoOption *options, const char *keyword, const char *wanted)
{
    const char *value = pq_option(options, keyword);

    return strcmp(value != NULL ? value : "", wanted) == 0;
}

static bool has_ca_file(const char *home)
{
    char path[PATH_MAX];

    if (home == NULL)
        return false;
    snprintf(path, sizeof(path), "%s/.postgresql/root.crt", home);
    return access(path, F_OK) == 0;
}

/* Which of the two home directories libpq uses depends on its version. */
static bool user_has_ca_file(void)
{
    struct passwd entry, *user = NULL;
    char text[4096];

    getpwuid_r(geteuid(), &entry, text, sizeof(text), &user);
    return has_ca_file(getenv("HOME")) || (user != NULL && has_ca_file(user->pw_dir));
}

static bool wants_system_cas(const PQconninfoOption *options)
{
    if (option_is(options, "sslrootcert", "system"))
        return !option_is(options, "sslmode", "disable");
    return option_is(options, "sslmode", "verify-full") && option_is(options, "sslrootcert", "") &&
           !user_has_ca_file();
}

bool db_trust_choose(const struct pq *pq, const char *conninfo, struct db_trust *trust)
{
    PQconninfoOption *options = effective_options(pq, conninfo);

    *trust = (struct db_trust){0};
    if (options == NULL)
        return false;
    if (wants_system_cas(options))
        *trust = (struct db_trust){.sslmode = "verify-full", .sslrootcert = ca_bundle()};
    pq->PQconninfoFree(options);
    return true;
}
