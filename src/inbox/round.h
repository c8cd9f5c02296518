/* round.h: stores several deliveries in one round trip to the database. */
#ifndef HOOKONCE_ROUND_H
#define HOOKONCE_ROUND_H

#include "inbox/type_history.h"
#include "receipt_batch.h"

struct piece {
    struct delivery *delivery;
    struct type_record *type; /* NULL: no handler runs */
    const char *about;        /* the id of the object that its handler locks, or "" */
    bool separate;            /* needs a transaction of its own */
    const char *sql;          /* its own statement, with event.row; NULL: receipt_batch.h */
    struct batch_event event;
};

/* Runs up to DB_BATCH_MAX pieces in their order, in which the separate ones are last; the others
 * share a transaction. Marks the deliveries that it stored. Stops at the first failure, and returns
 * it; *done counts the pieces before the failed transaction. */
enum status round_run(struct db *db, const struct db_limits *limits, struct piece *const *pieces,
                      int count, int *done) MUST_CHECK;

/* Counts the pieces that are plain duplicates in one transaction, and marks them as stored. */
enum status round_count_duplicates(struct db *db, const struct db_limits *limits,
                                   struct piece *const *pieces, int count) MUST_CHECK;

#endif
