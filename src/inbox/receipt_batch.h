/* receipt_batch.h: one statement for the receipts, forwards and built-in effects of several events.
 * PostgreSQL pays for a statement's size at every execution, so this one covers only the common
 * cases. It writes nothing for an event that has a bound function, a receipt with a different body
 * or a receipt under its older id: inbox.h stores those. Needs the current schema. */
#ifndef HOOKONCE_RECEIPT_BATCH_H
#define HOOKONCE_RECEIPT_BATCH_H

#include "inbox/plan.h"
#include "postgres/db_arrays.h"

struct batch_event {
    struct receipt receipt;
    struct plan plan;
    struct db_params row; /* filled by receipt_batch_bind; the struct must not move afterwards */
};

/* A statement's parameters. A zeroed struct is empty. */
struct receipt_batch {
    struct db_params params;
    struct db_arrays rows, contexts;
};

/* Returns false if the plan runs a user's handler in C, whose SQL is for one event. */
bool receipt_batch_takes(const struct plan *plan) MUST_CHECK;

/* Reads the event for its handler. ST_PARK: the handler cannot read it. */
enum status receipt_batch_bind(struct batch_event *event) MUST_CHECK;

/* Returns whether two events can be in one statement. An upsert cannot change a row twice. */
bool receipt_batch_compatible(const struct batch_event *a, const struct batch_event *b) MUST_CHECK;

/* Makes the statement, which locks rows in the order of the events. receipt_batch_release must
 * follow. ST_NOMEM. */
enum status receipt_batch_statement(struct receipt_batch *batch, struct batch_event *const *events,
                                    int count, struct db_statement *statement) MUST_CHECK;
void receipt_batch_release(struct receipt_batch *batch);

/* Returns whether the statement stored an event, and then its outcome. */
bool receipt_batch_stored(const struct db_rows *rows, const struct batch_event *event,
                          enum outcome *outcome) MUST_CHECK;

#endif
