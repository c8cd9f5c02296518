/* sink_request.h: builds the URL and headers of a request to an HTTP sink. Each header name is sent
 * once. In order of precedence: hookonce's signature, key and event id, the sink's custom headers,
 * a forward's headers, the defaults. */
#ifndef HOOKONCE_SINK_REQUEST_H
#define HOOKONCE_SINK_REQUEST_H

#include "common/buf.h"
#include "outbox/sink_pool.h"

struct sink_request {
    struct buf url;
    struct buf headers; /* as in struct web_call */
    bool connect_only;  /* likewise */
};

/* Fails like scheme_sign. Release the request after a failure too. */
enum status sink_request_init(struct sink_request *request, const struct conf_sink *sink,
                              const struct sink_message *message);
void sink_request_release(struct sink_request *request);

#endif
