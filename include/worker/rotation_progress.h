/* rotation_progress.h: decides when the old secret of a rotation (conf/rotation.h) expires: once
 * the new one has verified a delivery, and each of the endpoint's routes has accepted a forward
 * that was signed with the new one alone (outbox/forward/secret_test.h). Both facts only ever
 * become true, so nothing that the old secret signs can delay the expiry. */
#ifndef HOOKONCE_WORKER_ROTATION_PROGRESS_H
#define HOOKONCE_WORKER_ROTATION_PROGRESS_H

#include "conf/conf.h"
#include "postgres/db.h"

/* Returns whether a rotation waits for a forward's route. */
bool rotation_awaits(const struct conf_sink *sink) MUST_CHECK;

/* Updates hookonce_rotations for each open rotation of conf, and expires the old secrets that are
 * due. Runs its own transactions, and only logs a failure, because the next call tries again. */
void rotation_advance(struct db *db, const struct conf *conf);

#endif
