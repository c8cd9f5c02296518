/* parsed_receipt.h: releases before 2.0.0 parsed a body that is past the limits of event.h.
 * They gave each event of its list a receipt, and may have given a single event another id. Its
 * redelivery must stay a duplicate, but its payload cannot be compared with theirs. So it takes the
 * key of such a receipt, which keeps it as a variant: a wrong guess costs a review, not an event.
 *
 * The ids are in the request context, so that they survive the spool. No transaction is open on
 * entry. */
#ifndef HOOKONCE_PARSED_RECEIPT_H
#define HOOKONCE_PARSED_RECEIPT_H

#include "inbox/request.h"
#include "postgres/db.h"

/* For a request that is past the limits, adds the ids of those receipts to the context: for a list,
 * those of its first and last events. ST_NOMEM. */
enum status parsed_receipt_describe(struct request *r);

/* Replaces the request's key if it has no receipt, and all the described ones exist. Statuses as in
 * db_transaction. */
enum status parsed_receipt_find(struct db *db, struct request *r);

#endif
