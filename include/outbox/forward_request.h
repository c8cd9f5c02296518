/* forward_request.h: rebuilds the request of a stored receipt, with a fresh signature (forward.c).
 * Changes no state. The endpoint's secrets must have been read. Call signed_request_release
 * afterwards, also after a failure. */
#ifndef HOOKONCE_FORWARD_REQUEST_H
#define HOOKONCE_FORWARD_REQUEST_H

#include "conf/conf.h"
#include "outbox/forward_key.h"
#include "postgres/db.h"
#include "provider/resign.h"

/* Reads a receipt and builds its request. The endpoint need not forward. sink: where the request
 * goes, or NULL. ST_REFUSED: the receipt is missing, purged or erased. Otherwise fails like resign.
 */
enum status forward_request(struct db *db, const struct conf_endpoint *endpoint,
                            const char *event_id, const struct conf_sink *sink,
                            struct signed_request *out) MUST_CHECK;

struct forward_identity {
    char key[FORWARD_KEY_LEN + 1]; /* the Hookonce-Key that a dispatcher sends, or would send */
    bool queued;                   /* the forward exists, in any state */
    bool confirmed;                /* the application has a mark for that key */
};

/* Identifies the forward of a receipt to a sink. ST_REFUSED: there is no such receipt. */
enum status forward_identify(struct db *db, const struct conf_endpoint *endpoint,
                             const char *event_id, const struct conf_sink *sink,
                             struct forward_identity *out) MUST_CHECK;

#endif
