/* web_multi.h: concurrent HTTP calls over shared connections, by libcurl's multi interface. The
 * rules of web.h apply, but no call is stoppable. A connection carries one request at a time, also
 * with HTTP/2. A request is sent at once if a connection is ready; after that it advances only
 * inside web_multi_wait, whose cost depends on the transfers that have activity and not on those
 * that hang. The caller may block between waits: a response that has arrived is read before the
 * timeout is checked, and a request that could not be sent meanwhile gets extra time. */
#ifndef HOOKONCE_WEB_MULTI_H
#define HOOKONCE_WEB_MULTI_H

#include "http/web.h"
#include <poll.h>

#define WEB_WAIT_FDS_MAX 1024

struct web_multi;
struct web_transfer;

/* Returns NULL without memory. Loads nothing yet. */
struct web_multi *web_multi_new(void) MUST_CHECK;
/* Free all transfers first. NULL is legal. */
void web_multi_free(struct web_multi *multi);

/* Starts a request, and copies what the call points to. Returns NULL without memory. */
struct web_transfer *web_multi_start(struct web_multi *multi,
                                     const struct web_call *call) MUST_CHECK;

/* Waits up to timeout_ms for activity on a transfer or on one of count other descriptors (POLLIN or
 * POLLOUT; WEB_WAIT_FDS_MAX at most), then advances the transfers. Do not rely on revents. */
void web_multi_wait(struct web_multi *multi, struct pollfd *fds, unsigned count, int timeout_ms);

/* Returns the outcome, which the transfer owns; NULL while the transfer is running. */
struct web_response *web_transfer_response(struct web_transfer *transfer);
/* Aborts the transfer if it is running. NULL is legal. */
void web_transfer_free(struct web_transfer *transfer);

#endif
