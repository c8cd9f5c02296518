/* forward.h: prepares forwards before they are sent, and verifies their results afterwards. Each
 * call takes a list of attempts, ignores other messages, and runs at most one query unless a
 * forward has failed or was marked earlier. */
#ifndef HOOKONCE_OUTBOX_FORWARD_H
#define HOOKONCE_OUTBOX_FORWARD_H

#include "attempt.h"

/* Builds the signed request of each claimed forward. A forward that was applied, is superseded or
 * cannot be built is ended instead. If this fails, the caller must not start any of them.
 * has_arrivals: the role can read hookonce_arrivals. */
enum status forward_prepare(struct db *db, struct attempt *list, bool has_arrivals) MUST_CHECK;

/* Corrects the results of ended forwards. One that the application has confirmed, by an echo of its
 * key or a hookonce_once mark, is delivered, though perhaps contradictory (attempt.h). With
 * once = on, any other has failed. With latest = on, a failed forward is skipped if a newer one
 * waits. May be repeated. If this fails, the caller must not record any result. */
enum status forward_confirm(struct db *db, struct attempt *list, bool has_arrivals) MUST_CHECK;

#endif
