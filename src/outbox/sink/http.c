/* The http sink: posts a message and interprets the response. */
#include "common/jsontext.h"
#include "conf/sink_advice.h"
#include "conf/tenant.h"
#include "driver.h"
#include "http/excerpt.h"
#include "outbox/review_reasons.h"
#include "outbox/sink_request.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

enum { RESPONSE_MAX = 65536 };

struct http_attempt {
    struct sink_request request;
    struct web_transfer *transfer;
    bool forward;
    char key[FORWARD_KEY_LEN + 1]; /* "" unless it is a forward */
};

enum {
    EXCERPT_MAX = 200,
    WORD_MAX = 15,   /* a longer run of lowercase letters may be a token */
    SECRET_MIN = 6,  /* shorter parts of a URL or a secret are not masked */
    OPAQUE_MIN = 40, /* so many base64 characters in a row may be a signature or a token */
};

static const char plain[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
static const char base64[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_+/=";

/* Replaces len bytes by ***; len is at least 3. */
static void mask(char *at, size_t len)
{
    memset(at, '*', 3);
    memmove(at + 3, at + len, strlen(at + len) + 1);
}

static void mask_all(char *text, const char *secret, size_t len)
{
    for (char *at = text; *at != '\0'; at++) {
        if (strncmp(at, secret, len) == 0)
            mask(at, len);
    }
}

static bool is_ordinary_word(const char *part, size_t len)
{
    return len <= WORD_MAX && strspn(part, "abcdefghijklmnopqrstuvwxyz-_") >= len;
}

/* Masks a word only where it is quoted as a path segment. */
static void mask_segment(char *text, const char *word, size_t len)
{
    for (char *at = text; (at = strchr(at, '/')) != NULL; at++) {
        if (strncmp(at + 1, word, len) == 0)
            mask(at + 1, len);
    }
}

/* What happens to the parts of a secret that look like ordinary words. */
enum words { WORDS_MASKED, WORDS_MASKED_IN_PATHS, WORDS_KEPT };

/* Masks the parts of a secret, up to the first of the characters in ends. Only letters, digits, -
 * and _ count: the receiver may have escaped the rest (%2F, &#x2F;). */
static void mask_parts(char *text, const char *secret, const char *ends, enum words words)
{
    const char *end = secret + strcspn(secret, ends);
    size_t len;

    for (; secret < end; secret += len) {
        len = strspn(secret, plain);
        if (len == 0)
            len = secret[0] == '%' && end - secret > 2 ? 3 : 1;
        if (len < SECRET_MIN)
            continue;
        if (words == WORDS_MASKED || !is_ordinary_word(secret, len))
            mask_all(text, secret, len);
        else if (words == WORDS_MASKED_IN_PATHS)
            mask_segment(text, secret, len);
    }
}

/* Masks the credentials, the query and the tokens in the path. */
static void mask_url(const struct conf_sink *sink, char *text)
{
    const char *host = strstr(sink->policy.url, "://") + 3, *path = host + strcspn(host, "/?#");

    if (memchr(host, '@', (size_t)(path - host)) != NULL)
        mask_parts(text, host, "@", WORDS_MASKED);
    mask_parts(text, path + strcspn(path, "?#"), "", WORDS_MASKED);
    mask_parts(text, path, "?#",
               conf_sink_url_is_secret(sink) ? WORDS_MASKED_IN_PATHS : WORDS_KEPT);
}

/* Masks the sink's secrets, the request's credentials, and long tokens. */
static void mask_secrets(const struct conf_sink *sink, const char *credentials, char *text)
{
    const char *key;
    size_t len;

    mask_parts(text, credentials, "", WORDS_MASKED);
    mask_url(sink, text);
    for (int i = 0; i < sink->policy.secrets.count; i++) {
        key = sink->policy.secrets.of[i].text;
        mask_parts(text, strncmp(key, "whsec_", 6) == 0 ? key + 6 : key, "", WORDS_MASKED);
    }
    for (char *at = text; *at != '\0'; at += len > 0 ? len : 1) {
        len = strspn(at, base64);
        if (len >= OPAQUE_MIN) {
            mask(at, len);
            len = 3;
        }
    }
}

/* Returns where the host begins in a URL's authority of len bytes. NULL if the port is not a
 * number: the text may then be the start of a password that contains a slash. */
static const char *host_in(const char *authority, size_t len)
{
    const char *end = authority + len, *host = end, *port;

    while (host > authority && host[-1] != '@')
        host--;
    port = host + strcspn(host, host[0] == '[' ? "]/?#" : ":/?#");
    port += strspn(port, "]:0123456789");
    return port == end ? host : NULL;
}

/* Copies as much of a URL as fits, and percent-encodes what is not printable ASCII. */
static void write_ascii(const char *url, char out[SINK_DESTINATION_MAX])
{
    size_t len = 0;

    for (; *url != '\0' && len + sizeof("%FF") <= SINK_DESTINATION_MAX; url++) {
        if (*url > ' ' && *url < 0x7f)
            out[len++] = *url;
        else
            len += (size_t)snprintf(out + len, sizeof("%FF"), "%%%02X", (unsigned char)*url);
    }
    out[len] = '\0';
}

/* Writes a message's URL without credentials, query and tokens. None of the path is shown if the
 * URL comes from a file or a variable, because it was put there to keep it secret. */
void sink_http_destination(const struct conf_sink *sink, const char *tenant,
                           char out[SINK_DESTINATION_MAX])
{
    const char *url = sink->policy.url, *authority = strstr(url, "://") + 3;
    const char *path = authority + strcspn(authority, "/?#");
    const char *host = host_in(authority, (size_t)(path - authority));
    char shown[SCHEME_SECRET_MAX + 1];
    struct buf expanded;
    int len;

    if (host == NULL || strlen(url) + strlen("***") >= sizeof(shown))
        return;
    len = snprintf(shown, sizeof(shown), "%.*s%.*s", (int)(authority - url), url,
                   (int)(path - host), host);
    snprintf(shown + len, sizeof(shown) - (size_t)len, "%.*s", (int)strcspn(path, "?#"), path);
    if (conf_is_reference(sink->url.text) && strlen(shown + len) > 1)
        snprintf(shown + len, sizeof(shown) - (size_t)len, "/***");
    mask_url(sink, shown + len);
    buf_init(&expanded, RESPONSE_MAX);
    tenant_expand(shown, tenant != NULL ? tenant : CONF_TENANT_PART, &expanded);
    write_ascii(buf_failed(&expanded) ? "" : expanded.data, out);
    buf_release(&expanded);
}

/* Copies a line, and replaces each run of spaces and control characters by one space. */
static void write_plain(const char *line, char *out, size_t room)
{
    size_t len = 0, step;

    for (; *line != '\0'; line += step) {
        step = jsontext_utf8(line, strlen(line));
        step = step == 0 ? 1 : step;
        if (len + step >= room)
            break;
        if ((unsigned char)*line > ' ' && *line != 0x7f) {
            memcpy(out + len, line, step);
            len += step;
        } else if (len > 0 && out[len - 1] != ' ') {
            out[len++] = ' ';
        }
    }
    while (len > 0 && out[len - 1] == ' ')
        len--;
    out[len] = '\0';
}

/* Extracts one readable line from an error response, for last_error and the log; "" if there is
 * none. A receiver may echo the request, so secrets and credentials are masked. Modifies body. */
static void excerpt_of(const struct conf_sink *sink, const char *credentials, struct buf *body,
                       char *out, size_t room)
{
    char *text;

    out[0] = '\0';
    if (body->len == 0)
        return;
    text = excerpt_line(body);
    mask_secrets(sink, credentials, text);
    write_plain(text, out, room < EXCERPT_MAX ? room : EXCERPT_MAX);
}

/* Returns what a status code means for the user; "" for most codes. */
static const char *hint(const struct conf_sink *sink, int code)
{
    if (code == 410)
        return ": the receiver accepts no more messages";
    if (code >= 300 && code < 400)
        return sink->implicit || sink->forwarded != NULL /* listing the code would lose events */
                   ? ": redirects are not followed; use the final URL"
                   : ": redirects are not followed; fix url, or list the code in success_codes";
    if (code < 300) /* a route may use such a code to say that it has not applied a forward */
        return sink->forwarded != NULL ? ": the sink expects another status"
                                       : ": not listed in success_codes";
    return "";
}

/* Names the setting that helps, if there is one. */
static void add_advice(struct sink_attempt *a, const struct web_response *response)
{
    const struct conf_sink *sink = a->sink;
    int code = response->code;

    if (code == 0 && response->timed_out)
        sink_advice_append(sink, SINK_TIMED_OUT, a->result.error, SINK_ERROR_MAX);
    else if (response->untrusted)
        sink_advice_append(sink, SINK_UNTRUSTED, a->result.error, SINK_ERROR_MAX);
    else if (code >= 300 && code < 400 && sink->forwarded != NULL &&
             strncasecmp(sink->policy.url, "http:", 5) == 0)
        sink_advice_append(sink, SINK_REDIRECTED, a->result.error, SINK_ERROR_MAX);
}

/* Returns whether the receiver may have acted on the message. 4xx and 503 mean that it has not,
 * except 409, which may come from an earlier attempt that is still running. */
static bool may_have_acted(const struct web_response *response)
{
    int code = response->code;

    return response->sent && (code < 400 || code == 409 || (code >= 500 && code != 503));
}

/* A failure concerns only its own message, unless the receiver asks for a pause: 410 stops the
 * destination, and 429 and Retry-After throttle it. */
static void read_failure(struct sink_attempt *a, struct web_response *response)
{
    const struct http_attempt *http = a->state;
    struct sink_result *result = &a->result;
    char excerpt[SINK_ERROR_MAX / 2];
    int code = response->code;

    result->seen = may_have_acted(response);
    result->retry_after = response->retry_after;
    result->unavailable = response->timed_out || code == 0 || (code >= 502 && code <= 504);
    result->failed_itself = code >= 400 && (code < 502 || code > 504 || result->echo == ECHO_KEY);
    result->gone = code == 410;
    result->throttles = code == 429 || response->retry_after > 0;
    /* Some receivers act and then redirect, so each retry could repeat the effect. Forwards are
     * retried all the same: their route was written for a provider, which would retry too. */
    if ((code == 302 || code == 303) && !http->forward)
        result->dead_reason = REVIEW_MAY_BE_THERE;
    excerpt_of(a->sink, http->request.credentials.data, &response->body, excerpt, sizeof(excerpt));
    if (code == 0)
        snprintf(result->error, SINK_ERROR_MAX, "%s", response->error);
    else
        snprintf(result->error, SINK_ERROR_MAX, "HTTP %d%s%s%s", code, hint(a->sink, code),
                 excerpt[0] == '\0' ? "" : ": ", excerpt);
    add_advice(a, response);
}

static bool http_advance(struct sink_attempt *a)
{
    struct http_attempt *http = a->state;
    struct web_response *response = web_transfer_response(http->transfer);

    if (response == NULL)
        return false;
    a->result.status = response->code;
    if (http->key[0] != '\0' && response->code != 0)
        a->result.echo = forward_key_echo(http->key, response->applied);
    if (a->result.echo == ECHO_KEY)
        a->result.report = sdk_report_parse(response->library);
    if (http->forward && response->outcome[0] != '\0')
        snprintf(a->result.error, SINK_ERROR_MAX,
                 "HTTP %d from hookonce itself: forward to the application's URL instead",
                 response->code);
    else if (conf_sink_succeeds(a->sink, response->code))
        a->result.delivered = true;
    else
        read_failure(a, response);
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
                                  .response_max = RESPONSE_MAX,
                                  .authorities = a->sink->authorities};

    sink_http_destination(a->sink, message->tenant, a->result.destination);
    if (status != ST_OK)
        return status_text(status);
    http->forward = message->event_id != NULL;
    snprintf(http->key, sizeof(http->key), "%s", message->key != NULL ? message->key : "");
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
