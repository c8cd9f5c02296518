/* restore.h: keeps message ids and fencing tokens from repeating in a restored database, whose
 * sequences are back at the backup's values. hookonce_origin in db/schema.sql describes how.
 * Also restores missing rows of the sinks' queues. */
#ifndef HOOKONCE_OUTBOX_RESTORE_H
#define HOOKONCE_OUTBOX_RESTORE_H

#include "postgres/db.h"

#define RESTORE_NOTICE                                                                             \
    "the database was restored, moved or failed over: message ids and fencing tokens now "         \
    "continue at higher values"

/* Advances both sequences if this database is a copy of the one that last used them, and then sets
 * *advanced. Does nothing without privileges on hookonce_origin. */
enum status restore_detect(struct db *db, bool *advanced) MUST_CHECK;
/* Advances them in any case: a file system snapshot or a rebuilt database does not look like a
 * copy. */
enum status restore_adopt(struct db *db, bool *advanced) MUST_CHECK;

/* Queues the unsent messages that are in no queue, as after a trigger was disabled, and counts
 * them. Reads the whole backlog. Does nothing without a dispatcher's privileges. */
enum status restore_queues(struct db *db, int64_t *count) MUST_CHECK;

#endif
