/* rate.h: enforces a sink's rate across all dispatchers. The table hookonce_rates holds the
 * time of each sink's next permit, and every attempt uses up one permit. Permits are spaced evenly,
 * and unused ones are not saved up. Transactions and deadlines as in sink_queue.h. */
#ifndef HOOKONCE_OUTBOX_SINK_RATE_H
#define HOOKONCE_OUTBOX_SINK_RATE_H

#include "conf/conf.h"
#include "postgres/db.h"

struct sink_permits {
    int granted;
    int wait_ms;  /* until the next permit */
    bool backlog; /* the sink has further deliveries that are due */
};

/* Returns the most permits that can be granted at once. */
int sink_rate_burst(const struct conf_rate *rate);

/* Takes up to wanted permits for a sink that has a rate. With 0 it only reports the next one. */
enum status sink_rate_take(struct db *db, const struct conf_sink *sink, int wanted,
                           struct sink_permits *permits);

#endif
