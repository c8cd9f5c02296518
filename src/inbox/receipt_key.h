/* receipt_key.h: chooses the key of an event whose id alone does not decide it: a recurring type
 * gets a new key after each duplicate window, and a retry goes to the receipt under its
 * previous_id. Choosing writes nothing. Concurrent deliveries choose the same key, and the primary
 * key decides between them. No transaction is open on entry or on return. */
#ifndef HOOKONCE_RECEIPT_KEY_H
#define HOOKONCE_RECEIPT_KEY_H

#include "inbox/delivery.h"

/* Fills d->keys, in one round trip or none. */
enum status receipt_keys_choose(struct db *db, struct delivery *d, bool old_schema) MUST_CHECK;
/* Gives the delivery's i-th event its chosen key, if it has one, and d->parks. */
void receipt_key_apply(const struct delivery *d, int i, struct event *event);

#endif
