/* envelope.h: gives every verified event an id and a type, from the scheme's places or, failing
 * that, a digest and EVENT_TYPE_UNKNOWN. The event owns the texts. */
#ifndef HOOKONCE_ENVELOPE_H
#define HOOKONCE_ENVELOPE_H

#include "common/compiler.h"
#include "provider/event.h"

enum envelope_source {
    ENVELOPE_BODY,    /* a body that is one event */
    ENVELOPE_ELEMENT, /* an element of a list */
    ENVELOPE_NO_LIST, /* a body that lacks the list which the scheme names */
    ENVELOPE_UNSPLIT  /* a body whose list is past the limits; its id is always a digest */
};

/* Sets id, older_id, type, lacks_id and lacks_type from the event's members payload, received and
 * request. ST_NOMEM. */
enum status envelope_read(const struct verified *verified, enum envelope_source source,
                          struct event *event);

/* Sets *needs to whether a request can get its id or its type only from a member of the body.
 * ST_NOMEM. */
enum status envelope_needs_member(const struct verified *verified, bool *needs);

#endif
