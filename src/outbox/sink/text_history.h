/* text_history.h: finds out whether a route has given its success_text, or listed an id, before
 * that was configured, or before a release recorded it. It looks once for each new text, at the
 * sink's stored deliveries, and keeps the result in hookonce_sinks, where purge leaves it alone.
 * Later responses are noted by forward/sdk_notes.h. The caller sets the deadline. */
#ifndef HOOKONCE_OUTBOX_TEXT_HISTORY_H
#define HOOKONCE_OUTBOX_TEXT_HISTORY_H

#include "conf/conf.h"
#include "postgres/db.h"

/* Examines the sinks whose text has changed. Their rows must exist (sink_state_store_routes). */
enum status text_history_examine(struct db *db, const struct conf *conf);

#endif
