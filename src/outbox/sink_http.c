/* The http sink: posts a message and interprets the response. */
#include "outbox/sink_request.h"
#include "sink_attempt.h"
#include "sink_words.h"

#include <stdio.h>

enum { RESPONSE_MAX = 65536 };

struct http_attempt {
    struct sink_request request;
    struct web_transfer *transfer;
    bool forward;
};

/* Returns what a status code means for the user; "" for most codes. */
static const char *hint(const struct conf_sink *sink, int code)
{
    if (code == 410)
        return ": the receiver accepts no more messages";
    if (code >= 300 && code < 400)
        return sink->implicit
                   ? ": redirects are not followed; use the final URL"
                   : ": redirects are not followed; fix url, or list the code in success_codes";
    return code < 300 ? ": not listed in success_codes" : "";
}

/* Returns whether the receiver may have acted on the message. A refusal or 503 means no; 409 may
 * come from an earlier attempt that is still at work. */
static bool may_have_it(const struct web_response *answer)
{
    int code = answer->code;

    return answer->sent && (code < 400 || code == 409 || (code >= 500 && code != 503));
}

/* 410 stops the sink; 429, 502, 504 and Retry-After throttle it. */
static void read_failure(struct sink_attempt *a, struct web_response *answer)
{
    const struct http_attempt *http = a->state;
    struct sink_result *result = &a->result;
    char words[SINK_ERROR_MAX / 2];
    int code = answer->code;

    result->seen = may_have_it(answer);
    result->retry_after = answer->retry_after;
    result->late = answer->timed_out;
    result->stop = code == 410;
    result->slow = code == 429 || code == 502 || code == 504 || answer->retry_after > 0;
    /* Some receivers act and then redirect, so each retry could repeat the effect. A forward's
     * route was written for a provider, which would retry. */
    if ((code == 302 || code == 303) && !http->forward)
        result->dead_reason = "message_may_be_there";
    sink_words(a->sink, http->request.credentials.data, &answer->body, words, sizeof(words));
    if (code == 0)
        snprintf(result->error, SINK_ERROR_MAX, "%s", answer->error);
    else
        snprintf(result->error, SINK_ERROR_MAX, "HTTP %d%s%s%s", code, hint(a->sink, code),
                 words[0] == '\0' ? "" : ": ", words);
}

static bool http_advance(struct sink_attempt *a)
{
    struct http_attempt *http = a->state;
    struct web_response *answer = web_transfer_response(http->transfer);

    if (answer == NULL)
        return false;
    if (http->forward && answer->outcome[0] != '\0')
        snprintf(a->result.error, SINK_ERROR_MAX,
                 "HTTP %d from hookonce itself: forward to the application's URL instead",
                 answer->code);
    else if (conf_sink_succeeds(a->sink, answer->code))
        a->result.delivered = true;
    else
        read_failure(a, answer);
    return true;
}

static const char *http_start(struct sink_attempt *a, const struct sink_message *message)
{
    struct http_attempt *http = a->state;
    enum status status = sink_request_init(&http->request, a->sink, message);
    const struct web_call call = {.url = http->request.url.data,
                                  .headers = http->request.headers.data,
                                  .body = message->len > 0 ? message->body : "",
                                  .len = message->len,
                                  .timeout_ms = a->sink->timeout_ms,
                                  .response_max = RESPONSE_MAX};

    if (status != ST_OK)
        return status_text(status);
    http->forward = message->event_id != NULL;
    http->transfer = web_multi_start(a->web, &call);
    return http->transfer == NULL ? status_text(ST_NOMEM) : NULL;
}

static void http_release(struct sink_attempt *a)
{
    struct http_attempt *http = a->state;

    web_transfer_free(http->transfer);
    sink_request_release(&http->request);
}

const struct sink_driver sink_http_driver = {
    .state_size = sizeof(struct http_attempt),
    .start = http_start,
    .advance = http_advance,
    .release = http_release,
};
