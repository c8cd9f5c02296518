/* signed_call.h: a test request that is ready to be posted. Any part may hold a secret. */
#ifndef HOOKONCE_SIGNED_CALL_H
#define HOOKONCE_SIGNED_CALL_H

#include "http/web.h"

struct signed_call {
    struct buf url, headers, body;
    const char *authorities; /* as in struct web_call; borrowed */
};

void signed_call_init(struct signed_call *call);
void signed_call_release(struct signed_call *call);
/* Returns ST_NOMEM if a part is incomplete. */
enum status signed_call_status(const struct signed_call *call) MUST_CHECK;
/* Returns a web_call that points into call. */
struct web_call signed_call_web(const struct signed_call *call, int timeout_ms) MUST_CHECK;

#endif
