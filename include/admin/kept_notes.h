/* kept_notes.h: gives a database back what the daily backup's notes say (spool_kept.h). notes: from
 * spool_kept_read_notes. No transaction is open on entry or return. */
#ifndef HOOKONCE_ADMIN_KEPT_NOTES_H
#define HOOKONCE_ADMIN_KEPT_NOTES_H

#include "postgres/db.h"

/* Repeats the results of deliveries, what the routes have reported, an operator's skips and
 * resends, and the erasures, in one transaction. A message that the database lacks gets its result
 * when it is written. This may be repeated, also on a database that is in use.
 * with_forwards: false if the application's effects have gone back too, so that the forwards since
 * then must be sent again. */
enum status kept_notes_apply(struct db *db, const char *notes, bool with_forwards);

#endif
