/* resign_body.h: the body of a stored event, as its provider sent it. Only for resign.c. */
#ifndef HOOKONCE_RESIGN_BODY_H
#define HOOKONCE_RESIGN_BODY_H

#include "provider/payload.h"
#include "provider/resign.h"

struct resign_body {
    struct buf *bytes; /* the caller's, empty on entry */
    enum payload_format format;
    char content_type[512];
};

/* Wraps an element as a list of one, and restores the secrets for an attempt (renewal.h) if the
 * provider sends them in the body. type: the original Content-Type, or NULL. original: the record
 * of original.h, or NULL. Errors as in resign. */
enum status resign_body(const struct scheme_policy *policy, const struct stored_event *event,
                        const char *type, struct json_object *original, int attempt,
                        struct resign_body *body);

/* The same for a CloudEvent that arrived in binary mode.
 * The content type is empty if the event had none. */
enum status resign_binary_event(const struct stored_event *event, const char *type,
                                struct resign_body *body);

/* Returns the Content-Type if the body is a form, else NULL. */
const char *resign_form_type(const struct resign_body *body) MUST_CHECK;

/* Replaces len bytes of the body, from at on. The buffer records a failure. */
void resign_body_splice(struct resign_body *body, const char *at, size_t len, const char *text);

#endif
