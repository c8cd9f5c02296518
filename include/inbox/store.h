/* store.h: commits a verified request as plan.h decides, and retries when that may help. */
#ifndef HOOKONCE_STORE_H
#define HOOKONCE_STORE_H

#include "inbox/request.h"
#include "inbox/type_history.h"

/* What a process has learned about one database while storing requests. It only saves time: no
 * guarantee depends on it. A zeroed struct is the initial state; it owns no memory. */
struct store_state {
    int64_t down_since; /* clock_ms of the first failure of an outage; 0: no outage */
    int duplicates;     /* consecutive ones, up to the last request */
    struct type_history types;
};

/* Returns whether the event is lost unless the database takes it now. */
bool store_is_last_chance(const struct request *r) MUST_CHECK;

/* Returns whether a request needs nothing but store_look_up and its receive statement, as a batch
 * requires. event is its only event. */
bool store_suits_batch(const struct request *r, const struct event *event) MUST_CHECK;
/* Returns whether such a request cannot be stored without store_look_up. */
bool store_needs_lookup(const struct request *r, const struct event *event) MUST_CHECK;
/* Checks the signatures that may be used once, and chooses the keys, for up to DB_BATCH_MAX
 * requests. This can be repeated. statement_ms: as in struct db_limits. */
enum status store_look_up(struct db *db, int statement_ms, struct request *const *requests,
                          int count);

/* Commits the request, and repeats the whole transaction when that may help: twice at most, or
 * until the deadline where the provider never repeats a request. After a failure,
 * r->result.awaits_retry says whether the event was kept nevertheless. */
enum status store(struct db *db, struct store_state *state, struct request *r);

#endif
