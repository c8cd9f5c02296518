/* receipt_list.h: commits any number of receipts of one endpoint in one statement, without running
 * a handler. Sessions as in inbox.h. */
#ifndef HOOKONCE_RECEIPT_LIST_H
#define HOOKONCE_RECEIPT_LIST_H

#include "inbox/plan.h"
#include "postgres/db_arrays.h"

/* What became of one receipt. */
struct receipt_stored {
    enum outcome outcome; /* accepted, ignored, parked or duplicate */
    bool other_body;
    bool pending; /* the effect has not been attempted, and this element may apply it */
    bool forwarded;
};

/* A lack of memory is reported by receipt_list_commit. */
void receipt_list_add(struct db_arrays *list, const struct receipt *receipt,
                      const struct plan *plan);

/* Commits the list. common: what the receipts share; its event is not
 * read. stored has room for list->rows results, in the order of the list. */
enum status receipt_list_commit(struct db *db, struct db_arrays *list, const struct receipt *common,
                                struct receipt_stored *stored) MUST_CHECK;

#endif
