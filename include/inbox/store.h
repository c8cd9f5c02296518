/* store.h: commits a verified request as plan.h decides, and retries when that may help. */
#ifndef HOOKONCE_STORE_H
#define HOOKONCE_STORE_H

#include "common/compiler.h"
#include "common/status.h"
#include "inbox/request.h"
#include "inbox/store_state.h"
#include "postgres/db.h"

/* Returns whether the event is lost unless the database takes it now. */
bool store_is_last_chance(const struct request *r) MUST_CHECK;

/* Commits the request, and repeats the whole transaction when that may help: twice at most, or
 * until the deadline where the provider never repeats a request. */
enum status store(struct db *db, struct store_state *state, struct request *r) MUST_CHECK;

#endif
