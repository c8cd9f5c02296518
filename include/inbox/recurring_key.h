/* recurring_key.h: the key of a recurring event whose request failed. No transaction may be open.
 */
#ifndef HOOKONCE_INBOX_RECURRING_KEY_H
#define HOOKONCE_INBOX_RECURRING_KEY_H

#include "conf/conf.h"
#include "postgres/db.h"

struct missed_event {
    const struct conf_endpoint *section;
    const char *endpoint; /* the section's name, or a tenant's */
    const char *id;
    int64_t age_ms; /* since the request failed */
};

/* Writes the key of a receipt that makes up for the request: one that it would have duplicated, or
 * a later one. If there is none, writes the key that the next request will get. key may be
 * missed->id, and is unchanged after a failure. */
enum status recurring_key(struct db *db, const struct db_limits *limits,
                          const struct missed_event *missed, char *key, size_t room) MUST_CHECK;

#endif
