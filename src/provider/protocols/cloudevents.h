/* cloudevents.h: the HTTP binding of CloudEvents 1.0. In binary mode, an event's attributes are ce-
 * headers and the body is its data, of any media type. In structured mode the body is the whole
 * event in JSON, and in batched mode an array of such events. Binary events are converted, so that
 * handlers see the structured form in every mode. Owns nothing. */
#ifndef HOOKONCE_CLOUDEVENTS_H
#define HOOKONCE_CLOUDEVENTS_H

#include "provider/event/place.h"

/* The id rule that cloudevents_key implements. */
#define CLOUDEVENTS_ID "body:source + body:id"

/* Returns whether a request is an event in binary mode. content_type may be NULL. */
bool cloudevents_is_binary(const struct scheme *scheme, const char *content_type,
                           const struct http_request *request) MUST_CHECK;

/* Returns whether a header, by its folded name, holds an attribute of the provider's events. */
bool cloudevents_is_attribute(const struct scheme *scheme, const char *folded) MUST_CHECK;

/* Appends an attribute's header unchanged if it is plain text, else with percent escapes. Bytes
 * that are not UTF-8 are read as ISO 8859-1. */
void cloudevents_escape(const char *header, struct buf *out);

/* Appends a binary event in structured form. mark: the bytes before the data's JSON
 * (jsontext_mark_len). The buffer records a failure. */
void cloudevents_structure(const struct http_request *request, const char *data, size_t len,
                           size_t mark, struct buf *out);

/* Appends SOURCE:ID, or its SHA-256 if that is too long for an id or is not plain text. Returns
 * false if the event lacks one of the two. */
bool cloudevents_key(const struct place_body *event, struct buf *out) MUST_CHECK;

#endif
