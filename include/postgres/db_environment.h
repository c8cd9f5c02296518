/* db_environment.h: passes a session's settings on to a program such as pg_dump. They go through
 * the environment, which unlike a command line only the process's own user can read. */
#ifndef HOOKONCE_DB_ENVIRONMENT_H
#define HOOKONCE_DB_ENVIRONMENT_H

#include "postgres/db.h"

/* Sets libpq's variables, such as PGHOST and PGPASSWORD, to the values with which the session has
 * logged in. Needs a session. Returns false without memory. */
bool db_export(const struct db *db) MUST_CHECK;

#endif
