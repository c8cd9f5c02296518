/* store_together.h: stores a batch of deliveries in one round trip. A batch is only a shortcut:
 * whatever it does not commit goes through store.h. */
#ifndef HOOKONCE_STORE_TOGETHER_H
#define HOOKONCE_STORE_TOGETHER_H

#include "inbox/plan.h"
#include "inbox/store_state.h"

/* Returns how many deliveries a process may hold together with this one; 1: accept no other, as it
 * would wait behind this one while other processes are idle. */
int store_together_room(struct store_state *state, const struct delivery *d) MUST_CHECK;

/* Returns the history of the delivery's type; NULL if the plan runs no handler. */
struct type_record *store_type(struct store_state *state, const struct delivery *d,
                               const struct plan *plan);

/* Notes the result of a delivery, however it was stored. */
void store_together_note(struct store_state *state, const struct delivery *d);
/* Returns whether to call store_together. In a storm of duplicates even a single delivery gains. */
bool store_together_helps(const struct store_state *state, int count) MUST_CHECK;

/* Commits deliveries together where possible, and marks each as stored. Returns false
 * when the next batches should be smaller. */
bool store_together(struct db *db, struct store_state *state, struct delivery *const *all,
                    int count);

#endif
