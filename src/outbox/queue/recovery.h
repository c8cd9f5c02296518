/* recovery.h: the retry rule. Every delivery keeps its own backoff, and nothing postpones it. A
 * sign of recovery makes a destination's retries due, at most five times for each delivery. Such an
 * early retry counts as an attempt, but does not double the backoff.
 *
 * A sign is a successful delivery, or a probe with a status below 500 after the status or the URL
 * has changed. The probe (route_url_probe) is sent once a minute while a long backoff lasts.
 * turns.h adds to this rule for a sink that takes turns.
 * This module changes only when deliveries are due, so its failures are logged and cost only time.
 * It sets the deadline of db. */
#ifndef HOOKONCE_OUTBOX_RECOVERY_H
#define HOOKONCE_OUTBOX_RECOVERY_H

#include "outbox/attempt.h"
#include "outbox/dispatch.h"

#define RECOVERY_EARLY_RETRIES 5

/* Acts on a sign of recovery at each destination, SINK or SINK/TENANT, of a space-separated list,
 * which may be NULL. Each is the destination of one of the attempts. */
void recovery_signs(struct db *db, const struct outbox_policy *policy,
                    const struct attempt *attempts, const char *destinations);

/* Returns a list of the probes that are due, as claimed attempts. No other dispatcher gets them. */
struct attempt *recovery_probes(struct db *db, const struct conf *conf) MUST_CHECK;
/* Stores the status of a probe that has ended, and acts on a sign. */
void recovery_note_probe(struct db *db, const struct outbox_policy *policy,
                         const struct attempt *probe);

#endif
