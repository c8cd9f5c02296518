/* request.h: builds the request of a forward from its receipt. */
#ifndef HOOKONCE_OUTBOX_FORWARD_BUILD_H
#define HOOKONCE_OUTBOX_FORWARD_BUILD_H

#include "outbox/attempt.h"

/* The columns of forward_messages (forward.sql). forward_receipt has the first seven. */
enum {
    FORWARD_EVENT_ID,
    FORWARD_EVENT_TYPE,
    FORWARD_REQUEST,
    FORWARD_RAW_HEX,
    FORWARD_PAYLOAD,
    FORWARD_TEST_CONTEXT,
    FORWARD_NEW_SAMPLE,
    FORWARD_ENDPOINT,
    FORWARD_KEY,
    FORWARD_MARKED,
    FORWARD_SUPERSEDED,
    FORWARD_CONFIRMING_ROUTE,
    FORWARD_TENANT_CONFIRMS,
    FORWARD_MAY_BE_MARKED,
    FORWARD_SUCCEEDED_PLAINLY
};

/* Gives a claimed forward its signed request, from a row of forward_messages; or ends it with an
 * error. */
void forward_build(struct attempt *a, const struct db_rows *rows, int row);

#endif
