/* alert_store.h: the two state files. Each has its own lock, so a snooze never waits for a slow
 * channel. */
#ifndef HOOKONCE_ALERT_STORE_H
#define HOOKONCE_ALERT_STORE_H

#include "admin/alert_state.h"

#define ALERTS_LOCK  "alerts.lock"
#define SNOOZES_LOCK "snoozes.lock"
#define ALL_CHANNELS ((1 << CONF_CHANNELS_MAX) - 1)

/* Returns a digest of a channel's settings, by which the files know it in any position. */
uint32_t alert_channel_id(const struct conf_channel *channel);

/* Saves all but the snoozes. The caller holds ALERTS_LOCK. */
enum status alert_state_save(const struct conf *conf, struct alert_state *state);

/* Fills an empty list with the active snoozes. Fails like alert_state_load. */
enum status snoozes_load(const struct conf *conf, struct alert_list *snoozes,
                         char error[ALERT_ERROR_MAX]);
/* Writes waiting audit entries (db may be NULL), and resets a corrupt file. */
void snoozes_maintain(const struct conf *conf, struct db *db);

#endif
