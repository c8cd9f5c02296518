/* list.h: stores a request whose body is a list of events. Each element has its own receipt, so an
 * event that returns in another list is a duplicate. Sessions are as in receive.h. */
#ifndef HOOKONCE_LIST_H
#define HOOKONCE_LIST_H

#include "inbox/store.h"

/* Commits all receipts; the status says whether that succeeded. Then applies the events in order,
 * each in its own transaction, while time remains, and leaves the others to a worker. common: what
 * the receipts share. */
enum status list_store(struct db *db, struct store_state *state, struct request *r,
                       const struct receipt *common);

#endif
