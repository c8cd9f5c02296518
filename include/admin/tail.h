/* tail.h: reports new events, and the changes of unfinished ones, by polling. All state is in the
 * client, so a poll may follow a failed one, on any connection. Memory grows with the unfinished
 * events and those of the last minute. These functions set the session's deadline. */
#ifndef HOOKONCE_ADMIN_TAIL_H
#define HOOKONCE_ADMIN_TAIL_H

#include "admin/export.h"

struct tail;

/* The visitor gets rows without payloads. db and the filter's texts must outlive the tail. Returns
 * NULL without memory. */
struct tail *tail_new(struct db *db, const struct events_filter *filter,
                      const struct export_visitor *visitor) MUST_CHECK;
void tail_free(struct tail *tail);

/* Records the state of the stored events, and reports them if the filter has a start time. */
enum status tail_start(struct tail *tail) MUST_CHECK;
/* Reports what has changed since the last successful call. Reconnects if necessary. */
enum status tail_poll(struct tail *tail) MUST_CHECK;

#endif
