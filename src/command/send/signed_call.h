/* signed_call.h: a test request that is ready to be posted. Any part may hold a secret. */
#ifndef HOOKONCE_SIGNED_CALL_H
#define HOOKONCE_SIGNED_CALL_H

#include "http/excerpt.h"

struct signed_call {
    struct redactor secrets; /* that the response may quote */
    struct buf url, headers, body;
    const char *authorities; /* as in struct web_call; borrowed */
};

void signed_call_init(struct signed_call *call);
void signed_call_release(struct signed_call *call);
/* Returns ST_NOMEM if a part is incomplete. */
enum status signed_call_status(const struct signed_call *call);
/* Returns a web_call that points into call. */
struct web_call signed_call_web(const struct signed_call *call, int timeout_ms) MUST_CHECK;

/* Adds the credentials in the finished URL and headers to the call's secrets. */
void signed_call_add_credentials(struct signed_call *call);
/* Quotes the response to a call, or gives the outcome if the provider requires another body. */
void signed_call_quote(const struct signed_call *call, const struct web_response *response,
                       char line[EXCERPT_MAX]);

#endif
