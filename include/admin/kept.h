/* kept.h: keeps the spool's kept/ (spool_kept.h) in step with the database, and gives a restored
 * database back what its notes say. conf may be NULL. Without it, or without that directory,
 * nothing happens. Unless noted, no transaction is open on entry or return. ST_IO has been logged.
 */
#ifndef HOOKONCE_ADMIN_KEPT_H
#define HOOKONCE_ADMIN_KEPT_H

#include "conf/conf.h"
#include "postgres/db.h"

/* Commits an operator's transaction as db_end does, and then notes what it has skipped, sent again
 * or paused. */
enum status kept_commit(struct db *db, const struct conf *conf);

/* Removes from the copies the events whose content erase or purge has removed from the database.
 * A note keeps each a duplicate. Also removes the copies from before a time, in seconds since 1970.
 */
enum status kept_follow_removals(struct db *db, const struct conf *conf, int64_t before);
/* Sets KEPT_BYPASSED if the database has got an event of which there is no copy. */
enum status kept_audit(struct db *db, const struct conf *conf);

/* Finishes the events and messages that were delivered or skipped, reopens those that an operator
 * has sent again, and stores the keys of erased events. It may be repeated. notes: from
 * spool_kept_read_notes. Never use it if an application's effects have gone back too. */
enum status kept_apply_notes(struct db *db, const char *notes);

#endif
