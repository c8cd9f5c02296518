/* event_list.h: iterates over a request that contains a list of events (the member "each" in
 * scheme.h). A list points into the verified body and into the event parsed from the whole body,
 * which must both outlive it. Implemented in event.c. */
#ifndef HOOKONCE_EVENT_LIST_H
#define HOOKONCE_EVENT_LIST_H

#include "common/compiler.h"
#include "common/status.h"
#include "provider/event.h"
#include "provider/scheme.h"

struct event_list {
    const struct verified *verified;
    const struct event *whole;
    const char *next;        /* NULL: no further element */
    const char *value;       /* the array, or a single object instead of it; NULL: neither */
    const char *unconverted; /* the same element in payload.unconverted; or NULL */
};

/* Positions a list before its first element. whole: the result of event_parse. No request is
 * dropped for its shape: only [] has no elements. An object where the array should be is the only
 * element, and with anything else there, the whole body is. A copy of the struct is an independent
 * cursor. */
void event_list_begin(const struct verified *verified, const struct event *whole,
                      struct event_list *list);
/* Moves past the next element without reading it. */
void event_list_skip(struct event_list *list);
/* Reads the next element; next must not be NULL. ST_NOMEM. Release as in event_parse. */
enum status event_list_next(struct event_list *list, struct event *event);

#endif
