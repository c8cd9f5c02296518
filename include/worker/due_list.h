/* due_list.h: the keys of due receipts, oldest first, read ahead for many claims. A scan for each
 * claim would be quadratic beside an open snapshot (rescan.h), and a position in the index cannot
 * tell apart receipts that became due together. The list locks nothing: claims check each key. */
#ifndef HOOKONCE_DUE_LIST_H
#define HOOKONCE_DUE_LIST_H

#include "common/buf.h"
#include "postgres/db.h"
#include "postgres/rescan.h"

/* Starts zeroed. */
struct due_list {
    bool polling; /* more reads will follow, so one may leave very late commits to the next */
    struct db_rows *rows;
    int count;
    int used;      /* keys that claims have passed */
    bool can_grow; /* the next read may return keys beyond these */
    int64_t since; /* Unix time from which a partial scan starts */
    struct rescan rescan;
};

/* Replaces the keys, with up to twice as many as were used. */
enum status due_list_read(struct due_list *due, struct db *db, const struct db_limits *limits,
                          int max_attempts);
/* Appends up to most unused keys as JSON, [[provider, endpoint, event id]]. */
void due_list_peek(const struct due_list *due, int most, struct buf *json);
/* Returns the list to its zeroed state. */
void due_list_release(struct due_list *due);

#endif
