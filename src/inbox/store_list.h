/* store_list.h: stores a delivery whose list has an event in each element. Each has its own
 * receipt, so an event that returns in another list is a duplicate. */
#ifndef HOOKONCE_STORE_LIST_H
#define HOOKONCE_STORE_LIST_H

#include "common/compiler.h"
#include "common/status.h"
#include "inbox/delivery.h"
#include "postgres/db.h"

/* Commits all receipts in one statement; the status is that statement's. Then applies the events
 * in order, each in its own transaction, while time remains, and leaves the rest to a worker.
 * common: what the receipts share. */
enum status store_list(struct db *db, struct delivery *d, const struct receipt *common) MUST_CHECK;

#endif
