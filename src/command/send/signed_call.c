#include "signed_call.h"

#include <stdint.h>
#include <stdio.h>
#include <string.h>

enum { HEAD_MAX = 1 << 20 };

void signed_call_init(struct signed_call *call)
{
    redactor_init(&call->secrets);
    call->url = SECRET_BUF(HEAD_MAX);
    call->headers = SECRET_BUF(HEAD_MAX);
    call->body = SECRET_BUF(SIZE_MAX - 1);
    call->authorities = NULL;
}

void signed_call_release(struct signed_call *call)
{
    redactor_release(&call->secrets);
    buf_release(&call->url);
    buf_release(&call->headers);
    buf_release(&call->body);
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
                             .response_max = EXCERPT_BODY_MAX,
                             .authorities = call->authorities};
}

void signed_call_add_credentials(struct signed_call *call)
{
    redactor_add_url(&call->secrets, call->url.data, false);
    redactor_add_headers(&call->secrets, call->headers.data);
}

void signed_call_quote(const struct signed_call *call, const struct web_response *response,
                       char line[EXCERPT_MAX])
{
    const char *word = response->outcome + strspn(response->outcome, " ");
    char outcome[sizeof(response->outcome)];

    snprintf(outcome, sizeof(outcome), "%.*s", (int)strspn(word, "abcdefghijklmnopqrstuvwxyz_"),
             word);
    excerpt(response, &call->secrets, line);
    if (strstr(line, outcome) == NULL)
        snprintf(line, EXCERPT_MAX, "%s", outcome);
}
