/* batch.h: stores the requests that a process holds at the same time in one round trip. A batch
 * is only a shortcut: whatever it does not commit goes through store.h. */
#ifndef HOOKONCE_BATCH_H
#define HOOKONCE_BATCH_H

#include "inbox/store.h"

/* Returns the largest batch that this request may be in. 1: accept no other request, because it
 * would wait behind this one while other processes are idle. */
int batch_room(struct store_state *state, const struct request *r) MUST_CHECK;

/* Notes the result of a request, however it was stored. */
void batch_note_result(struct store_state *state, const struct request *r);
/* Returns whether to call batch_store. In a storm of duplicates even a single request gains. */
bool batch_helps(const struct store_state *state, int count) MUST_CHECK;

/* Commits the requests where possible, and marks each of those as stored. Returns false when the
 * next batches should be smaller. */
bool batch_store(struct db *db, struct store_state *state, struct request *const *all, int count);

#endif
