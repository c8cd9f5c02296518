/* repetitions.h: passes a provider's repetition of an event on to a route that has failed without
 * saying so. Przelewy24 ignores the response, and repeats a notification until the shop has settled
 * the payment through its API. Its plugins rely on that, and respond with 200 after a failure.
 *
 * The repetition stays a duplicate, so no handler runs. The event's forward is resent with the same
 * key, unless the route has confirmed or marked it. The caller sets the deadline. */
#ifndef HOOKONCE_OUTBOX_REPETITIONS_H
#define HOOKONCE_OUTBOX_REPETITIONS_H

#include "conf/conf.h"
#include "postgres/db.h"

/* Resends the delivered forwards whose events were repeated afterwards. Runs no statement unless a
 * forward's preset has repeats_until_settled. */
enum status repetitions_resend(struct db *db, const struct conf *conf);

#endif
