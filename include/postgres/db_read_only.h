/* db_read_only.h: keeps events out of a database that was made read-only.
 * An owner sets default_transaction_read_only on a database or server before copying it, and an
 * event that is acknowledged after that would be missing from the copy. All other transactions
 * overrule the setting, so that an operator can still purge or migrate. */
#ifndef HOOKONCE_DB_READ_ONLY_H
#define HOOKONCE_DB_READ_ONLY_H

#include "postgres/db.h"

/* Sets whether transactions obey the setting; by default they do not. While they do, a write fails
 * as on a standby, with ST_DB_LOST. That holds also in a session that was opened earlier. A role's
 * own "on" is still overruled, and its "off" exempts it. */
void db_obey_read_only(struct db *db, bool obeys);
/* Says that the process ends after one request, so that a test that is quicker to plan comes first.
 */
void db_serve_one_request(struct db *db);

/* Finds out whether such a write would fail, which it also does on a standby. No transaction may be
 * open. *read_only is false after a failure. */
enum status db_is_read_only(struct db *db, bool *read_only);
/* The same, but a read-only database is the failure ST_DB_DOWN. The session stays open. */
enum status db_require_writable(struct db *db);

#endif
