/* forwards.h: how actions and lists treat the forwards of a sink with latest = on. */
#ifndef HOOKONCE_ADMIN_FORWARDS_H
#define HOOKONCE_ADMIN_FORWARDS_H

#include "conf/conf.h"
#include "postgres/db.h"

#define FORWARDS_LATEST_MAX (CONF_SINKS_MAX * (CONF_NAME_MAX + SCHEME_PLACE_MAX + 2) + 1)
/* Writes and returns the parameter of :message_superseded: a line "SINK TIME_PLACE" for each
 * sink that has latest = on. conf may be NULL; the dispatcher then skips what is superseded. */
const char *forwards_latest_sinks(const struct conf *conf, char out[FORWARDS_LATEST_MAX]);

/* Says that the operator has named the messages of this transaction. No event that is stored by
 * now then supersedes the skipped forwards that it sends again. */
enum status forwards_overrule_latest(struct db *db) MUST_CHECK;

#endif
