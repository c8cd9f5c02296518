/* notification.h: the fields of a payment gateway's request, before it is verified. A notification
 * points into the opened body, and must not outlive it. Releasing a zeroed struct is legal. */
#ifndef HOOKONCE_NOTIFICATION_H
#define HOOKONCE_NOTIFICATION_H

#include "provider/event/place.h"
#include "provider/gateway.h"

struct notification {
    const struct form *form;          /* NULL if the gateway sends JSON */
    const char *json;                 /* the body, or the gateway's encoded field; or NULL */
    const struct form *fields;        /* the members of json if there is any, else form */
    const struct form_field **sorted; /* the fields by name, ignoring case */
    struct form members;              /* their values are as written, without quotation marks */
    struct buf decoded;
};

/* Reads a body into a zeroed struct; notification_release must follow in any case.
 * ST_SIG_MALFORMED, with the reason in detail: it is not a notification. ST_NOMEM. */
enum status notification_read(const struct gateway *gateway, const struct place_body *body,
                              struct notification *n, char detail[SCHEME_DETAIL_MAX]);
void notification_release(struct notification *n);

#endif
