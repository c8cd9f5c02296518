/* diagnostics.h: the queries of hookonce doctor's installation checks. The caller frees rows. */
#ifndef HOOKONCE_ADMIN_DIAGNOSTICS_H
#define HOOKONCE_ADMIN_DIAGNOSTICS_H

#include "postgres/db.h"

/* One row. The skew is the seconds by which the server's clock is ahead of this host's. */
enum { SERVER_SKEW, SERVER_VERSION, SERVER_DATABASE, SERVER_ROLE };
enum status diagnose_server(struct db *db, struct db_rows **rows);

/* A row for each endpoint that got only live events, or only test events, within a week. */
enum { LIVEMODE_ENDPOINT, LIVEMODE_LIVE };
enum status diagnose_livemodes(struct db *db, struct db_rows **rows);

/* Finds out whether the server is a read-only standby. *standby is false after a failure. */
enum status diagnose_standby(struct db *db, bool *standby);

bool diagnose_has_inbox(struct db *db) MUST_CHECK;

#endif
