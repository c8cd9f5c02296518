/* alert_track.h: decides when alerts open, escalate and resolve, and which channels have yet to be
 * told. Does no I/O. */
#ifndef HOOKONCE_ALERT_TRACK_H
#define HOOKONCE_ALERT_TRACK_H

#include "admin/alerts.h"

/* Applies the findings at state->ran_at, and sorts the most urgent first. The alerts then point
 * into health. ST_NOMEM. */
enum status alerts_track(const struct conf_alerts *conf, const struct health *health,
                         struct alert_state *state);
/* Tells whether the previous run has found the database unavailable. */
bool alerts_report_outage(const struct alert_state *state) MUST_CHECK;
/* Tells whether the channel's next message must report the alert. */
bool alert_is_due(const struct alert *alert, int channel) MUST_CHECK;
/* Records that the channel has received all alerts that were due for it. */
void alerts_mark_sent(struct alert_state *state, int channel);

#endif
