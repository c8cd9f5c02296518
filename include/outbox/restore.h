/* restore.h: keeps message ids and fencing tokens from repeating in a restored database, whose
 * sequences are back at the backup's values. hookonce_origin in db/schema.sql describes how.
 * Opens the reviews for the events that such a database lacks, and restores missing rows of the
 * sinks' queues. */
#ifndef HOOKONCE_OUTBOX_RESTORE_H
#define HOOKONCE_OUTBOX_RESTORE_H

#include "conf/conf.h"
#include "postgres/db.h"

#define RESTORE_NOTICE                                                                             \
    "the database was restored, moved or failed over: message ids and fencing tokens now "         \
    "continue at higher values"

/* The providers whose events reconcile can fetch. */
#define RESTORE_FETCHABLE "stripe github paddle paypal square gocardless"

#define RESTORE_ENDPOINTS_MAX (CONF_ENDPOINTS_MAX * 3 * (CONF_NAME_MAX + 1) + 1)
#define RESTORE_SINKS_MAX     (CONF_SINKS_MAX * (CONF_NAME_MAX + 1) + 1)

/* What is known about a copy of a database. */
enum restore_kind {
    RESTORE_UNKNOWN,     /* nothing: it counts as a backup if it came from a dump */
    RESTORE_FROM_BACKUP, /* it lacks the events that arrived after the backup */
    RESTORE_WHOLE,       /* it lacks none, as after a move */
};

struct restore_result {
    bool advanced;   /* the sequences */
    int64_t reviews; /* that were opened or extended */
};

/* Lists the configured endpoints for the next two functions; conf may be NULL. Returns list. */
const char *restore_endpoints(const struct conf *conf, char list[RESTORE_ENDPOINTS_MAX]);
/* Likewise lists the forwards and sinks, one on each line. */
const char *restore_sinks(const struct conf *conf, char list[RESTORE_SINKS_MAX]);

/* Advances both sequences. For a backup, it also gives a review for the missing period to each
 * endpoint that is listed or has a receipt. */
enum status restore_adopt(struct db *db, enum restore_kind kind, const char *endpoints,
                          struct restore_result *result);
/* Does that only if this database is a copy of the one that last used the sequences. A file system
 * snapshot or a rebuilt database does not look like one. Does nothing without privileges on
 * hookonce_origin. */
enum status restore_detect(struct db *db, enum restore_kind kind, const char *endpoints,
                           struct restore_result *result);

/* Queues the unsent messages that are in no queue, as after a trigger was disabled, and counts
 * them. Reads the whole backlog. Does nothing without a dispatcher's privileges. */
enum status restore_queues(struct db *db, int64_t *count);

#endif
