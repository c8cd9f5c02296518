/* objects.h: notes in the request context which object each event is about (the key "object"), so
 * that receipt_keys.sql can tell a state that returns from a retry. The notes are made when the
 * request arrives, and so are the same after a wait in the spool:
 *
 *   object     a digest of the endpoint and the object's id
 *   object_us  when the event arrived, in microseconds; a list's elements are one apart
 *   signed_ms  the provider's signed time, if there is one
 *   list       for a list: a digest of its events' ids
 *   objects    for a list: the first two members for each element, whose receipt gets its own
 *
 * Uses no database, and owns nothing. */
#ifndef HOOKONCE_OBJECTS_H
#define HOOKONCE_OBJECTS_H

#include "inbox/request.h"

/* Returns whether an endpoint's events get these notes. */
bool objects_are_noted(const struct conf_endpoint *endpoint) MUST_CHECK;
/* Adds the notes to a request that has been split into its events. ST_NOMEM. */
enum status objects_note(struct request *r);
/* Returns whether two single events are about the same noted object. The key of the later one then
 * depends on the earlier one's receipt. */
bool objects_are_same(const struct request *a, const struct request *b) MUST_CHECK;

#endif
