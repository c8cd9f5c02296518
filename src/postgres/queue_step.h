/* queue_step.h: the parts of queue.c from which queue_poll.c builds a daemon's loop. */
#ifndef HOOKONCE_QUEUE_STEP_H
#define HOOKONCE_QUEUE_STEP_H

#include "postgres/queue.h"
#include "postgres/rescan.h"

/* What a loop remembers from one step to the next. Starts zeroed. Times are clock_ms. */
struct queue_state {
    struct queue_outlook outlook; /* of the last step; without a look, work may be due at once */
    struct rescan looks;          /* each reads the queue from its beginning */
    int64_t worked_at;            /* 0: it has had no work */

    int upkeep_backend; /* the session of this loop's last upkeep; 0: it has done none */
    int64_t earliest_upkeep;

    bool owes_sweep;
    int64_t earliest_sweep;
    int idle_sweeps; /* since the last work */
};

/* Claims and works one batch; with look, only if a look finds that work is due. Also does the
 * upkeep and a sweep if they are due. *worked: the next step may find more work. */
enum status queue_step(const struct queue *q, struct queue_state *state, bool look, bool *worked);
/* Returns whether another loop follows this one, as after a reload. */
bool queue_continues(const struct queue *q);
/* Completes the work that the steps have begun. */
void queue_finish(const struct queue *q);
/* Returns whether the loop must end. */
bool queue_must_end(const struct queue *q);

/* Returns whether this process may poll. Of several idle processes only the holder of the lock
 * polls, so polling costs the same for any number of processes. The kernel releases the lock when
 * the holder dies. */
bool queue_take_turn(const struct queue *q);
void queue_pass_turn(const struct queue *q);

#endif
