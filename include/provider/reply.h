/* reply.h: fills in the {body:PATH} fields of an endpoint's reply. A field's value stays text: it
 * is escaped in a reply that is JSON or XML, and never decides the media type. Owns nothing. */
#ifndef HOOKONCE_REPLY_H
#define HOOKONCE_REPLY_H

#include "provider/event.h"

/* Returns whether a text begins with a field. */
bool reply_is_field(const char *text) MUST_CHECK;

/* Replaces the fields in reply->text with the event's strings or numbers. Any other value, or one
 * that is too long, becomes empty. reply->body may hold reply->header. ST_NOMEM. */
enum status reply_fill(const struct event *event, struct http_reply *reply);

#endif
