/* failed_events.h: verified events that got a 5xx response, until they are written to
 * webhook_failures. Holds no payload. A zeroed struct failed_events is empty. */
#ifndef HOOKONCE_FAILED_EVENTS_H
#define HOOKONCE_FAILED_EVENTS_H

#include "provider/event.h"
#include "stats/response_counts.h"

#define FAILED_EVENTS_MAX 1000 /* unwritten; beyond it, one entry per endpoint counts the rest */

struct failed_event {
    char id[4 * EVENT_NAME_MAX + 1]; /* may be joined from several fields */
    char type[EVENT_NAME_MAX + 1];
    char provider[CONF_NAME_MAX + 1];
    struct response_count response;
};

/* Without memory these three remember nothing. */
void failed_events_add(struct failed_events *all, const struct failed_event *more);
/* Counts failures without their id. */
void failed_events_overflow(struct failed_events *all, const struct failed_event *more);
/* Adds an event that is known to be new, regardless of the limit. */
void failed_events_append(struct failed_events *all, const struct failed_event *more);

/* Writes and forgets the events. Only forgets them without the table or the privilege. */
enum status failed_events_write(struct failed_events *all, struct db *db) MUST_CHECK;

#endif
