/* claim.h: leases due deliveries. Transactions and deadlines as in sink_queue.h. */
#ifndef HOOKONCE_OUTBOX_CLAIM_H
#define HOOKONCE_OUTBOX_CLAIM_H

#include "outbox/dispatch.h"
#include "outbox/sink/scheduler.h"
#include "postgres/rescan.h"
#include "turns.h"

/* Where the next claim starts among a tier's deliveries that have no tenant; postgres/rescan.h says
 * why. The order within an aggregate does not depend on it. Zeroed, it starts at the beginning. */
struct sink_cursor {
    bool partial;   /* the claim starts after the position */
    bool caught_up; /* the last claim got less than it wanted: only recent rows are read */
    int64_t due_us, message_id; /* the position: Unix microseconds, then the id */
    int64_t read_at;            /* the clock_ms at which the last claim began */
    struct rescan rescan;
};

/* Call before a claim. Resets the cursor if a full scan is due. */
void sink_cursor_begin(struct sink_cursor *c);
/* Call for each delivery of a claim; first: it is the first of its tier. The cursor moves only past
 * the earliest, because a tier's states are read one after the other. */
void sink_cursor_pass(struct sink_cursor *c, int64_t due_us, int64_t message_id, bool first);
/* Call after a successful claim. began: the clock_ms at which the claim started. */
void sink_cursor_end(struct sink_cursor *c, int64_t began, bool caught_up);

/* One sink's part of a claim. */
struct sink_claim {
    struct sink_demand demand;
    struct sink_cursor cursors[TIERS];       /* not moved if demand.newest is set */
    char served[TIERS][CONF_TENANT_MAX + 1]; /* the next claim starts after this tenant */
    struct turns turns;
};

/* Makes the next claim read the sink's queue from its beginning. */
void sink_claim_rewind(struct sink_claim *claim);

/* Claims what claims[i] asks for, for each sink of conf that is not held. A sink that takes
 * turns gets what turns.h allows, and has its decision set. forwards: JSON,
 * with a member for each sink that names the endpoint which forwards to it, or is "". held: the
 * dispatcher's attempts. A delivery whose result is among them is not claimed again. */
enum status sink_queue_claim(struct db *db, const struct outbox_policy *policy,
                             const struct conf *conf, const char *forwards,
                             const struct attempt *held, struct sink_claim *claims,
                             struct db_rows **rows);

#endif
