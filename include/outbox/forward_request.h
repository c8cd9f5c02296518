/* forward_request.h: rebuilds the request of a stored receipt, with a fresh signature (forward.c).
 * Changes no state. The endpoint's secrets must have been read. Call signed_request_release
 * afterwards, also after a failure. */
#ifndef HOOKONCE_FORWARD_REQUEST_H
#define HOOKONCE_FORWARD_REQUEST_H

#include "conf/conf.h"
#include "outbox/forward_key.h"
#include "postgres/db.h"
#include "provider/resign.h"

/* Begins the last_error of a forward that was not signed, because it is of Stripe's test mode. This
 * is a code, like those of inbox/receipt_codes.h, and never changes. */
#define CODE_TEST_MODE "test-mode event, which the route could take for a live one"
/* How to send such an event all the same. */
#define TEST_MODE_SETTING "set livemode = false if the endpoint is only for tests"

/* Reads a receipt and builds its request. The endpoint need not forward. sink: where the request
 * goes; NULL: it is only inspected, and must not be sent. ST_REFUSED: the receipt is missing,
 * purged or erased. ST_CONF: the event is of test mode, and could get a live signature. Otherwise
 * fails like resign. */
enum status forward_request(struct db *db, const struct conf_endpoint *endpoint,
                            const char *event_id, const struct conf_sink *sink,
                            struct signed_request *out);

/* Builds the request of an event that comes from elsewhere than the inbox. Fails like resign. */
enum status forward_repeat(const struct conf_endpoint *endpoint, const struct stored_event *event,
                           const struct conf_sink *sink, struct signed_request *out);

struct forward_identity {
    char key[FORWARD_KEY_LEN + 1]; /* the Hookonce-Key that a dispatcher sends, or would send */
    bool queued;                   /* the forward exists, in any state */
    bool confirmed;                /* the application has a mark for that key */
};

/* Identifies the forward of a receipt to a sink. ST_REFUSED: there is no such receipt. */
enum status forward_identify(struct db *db, const struct conf_endpoint *endpoint,
                             const char *event_id, const struct conf_sink *sink,
                             struct forward_identity *out);

#endif
