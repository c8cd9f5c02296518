/* waits.h: why an event's forwards are not being sent yet, for hookonce show and the dashboard. It
 * explains the rules of outbox/queue/turns.h and of order, and changes nothing. A pause, a delay
 * and a backoff are not its subject, because the timeline shows those. */
#ifndef HOOKONCE_ADMIN_WAITS_H
#define HOOKONCE_ADMIN_WAITS_H

#include "conf/conf.h"
#include "postgres/db.h"

/* Calls visit with one text for each due or blocked forward of a row of timeline_load. It says how
 * many events are ahead of it, and which rule holds it. conf may be NULL, which leaves out the
 * rules that depend on it. */
enum status waits_explain(struct db *db, const struct conf *conf, const struct db_rows *receipts,
                          int row, void (*visit)(void *self, const char *text), void *self);

#endif
