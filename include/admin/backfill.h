/* backfill.h: creates the forwards that stored events lack. */
#ifndef HOOKONCE_ADMIN_BACKFILL_H
#define HOOKONCE_ADMIN_BACKFILL_H

#include "admin/audit.h"
#include "admin/selection.h"
#include "conf/conf.h"

struct backfill {
    const struct conf_sink *sink; /* a valid endpoint must forward to it */
    const char *period;           /* of received_at, as a tstzrange */
    const char *keys;             /* only these events (selection.h); NULL: all */
    bool skips;                   /* record the forwards as skipped, and send none */
    /* Called after each batch of backfill_apply, and with 100 when that ends; may be NULL. */
    void (*progress)(int percent, int64_t elapsed_ms);

    /* Results of backfill_select, in events. */
    struct selection missing; /* only its count and its fingerprint */
    int64_t existing, purged;
    int64_t superseded;    /* by a newer event, if the sink has latest = on */
    const char *elsewhere; /* how many of the missing events other sinks have; NULL: none */
    int64_t created;       /* by backfill_apply, also after a failure */

    /* Private. */
    struct buf rules;
    struct db_rows *batches;
};

/* Returns whether the sink, which may be NULL, is valid, and a valid endpoint forwards to it. */
bool backfill_is_possible(const struct conf_sink *sink) MUST_CHECK;
/* Finds the events and changes nothing. backfill_release must follow in any case. */
enum status backfill_select(struct db *db, struct backfill *backfill);
/* Forwards them in order of arrival. Each batch has its own deadline, and commits with an audit
 * log entry. actor NULL: works in the caller's transaction. */
enum status backfill_apply(struct db *db, struct backfill *backfill, struct actor *actor);
/* Tells the health check that no event of the period is left to forward under the sink's current
 * filter. */
enum status backfill_record(struct db *db, const struct backfill *backfill);
void backfill_release(struct backfill *backfill);

#endif
