#include "signed_call.h"

#include <stdint.h>

enum { HEAD_MAX = 1 << 20, RESPONSE_MAX = 65536 };

void signed_call_init(struct signed_call *call)
{
    buf_init_secret(&call->url, HEAD_MAX);
    buf_init_secret(&call->headers, HEAD_MAX);
    buf_init_secret(&call->body, SIZE_MAX - 1);
    call->authorities = NULL;
}

void signed_call_release(struct signed_call *call)
{
    buf_wipe(&call->url);
    buf_wipe(&call->headers);
    buf_wipe(&call->body);
}

enum status signed_call_status(const struct signed_call *call)
{
    return buf_failed(&call->url) || buf_failed(&call->headers) || buf_failed(&call->body)
               ? ST_NOMEM
               : ST_OK;
}

struct web_call signed_call_web(const struct signed_call *call, int timeout_ms)
{
    return (struct web_call){.url = call->url.data,
                             .headers = call->headers.data,
                             .body = call->body.len > 0 ? call->body.data : "",
                             .len = call->body.len,
                             .timeout_ms = timeout_ms,
                             .response_max = RESPONSE_MAX,
                             .authorities = call->authorities};
}
