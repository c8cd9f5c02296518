/* text_receipt.h: serves only receipts of release 1.2.0. That release stored JSON with a byte order
 * mark as text, so it found no id, type or list in the body. A redelivery is now read as JSON, and
 * may get another key. It therefore carries the former key in the member "as_text" of its request
 * context, also through the spool. No transaction is open on entry or on return. */
#ifndef HOOKONCE_TEXT_RECEIPT_H
#define HOOKONCE_TEXT_RECEIPT_H

#include "inbox/request.h"

/* Adds that member, unless the usual key finds the receipt or the release rejected
 * the body. ST_NOMEM, ST_INTERNAL. */
enum status text_receipt_describe(struct request *r);
/* Returns whether the request context has the member. */
bool text_receipt_may_exist(const struct request *r) MUST_CHECK;
/* Sets *counted if there is such a receipt. The request is then committed as its duplicate. */
enum status text_receipt_count(struct db *db, struct request *r, bool *counted);

#endif
