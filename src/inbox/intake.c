#include "intake.h"

#include "common/clock.h"
#include "misrouted.h"
#include "provider/challenge.h"
#include "provider/request_context.h"
#include "provider/test_mark.h"

#include <strings.h>

/* Returns the endpoint of the whole path, else that of PATH_INFO alone, else the endpoint that
 * takes any path. Servers cut the path in different places, but the whole path is the same behind
 * each. REQUEST_URI is not used: a rewrite leaves the old path there. */
static const struct conf_endpoint *route(const struct conf *conf,
                                         const struct http_request *request)
{
    const char *script = http_param_or_empty(request, "SCRIPT_NAME");
    const char *info = http_param_or_empty(request, "PATH_INFO");
    const struct conf_endpoint *endpoint = NULL, *inner;
    struct buf whole;

    buf_init(&whole, CONF_PATH_MAX);
    buf_text(&whole, script);
    buf_text(&whole, info);
    if (!buf_failed(&whole))
        endpoint = conf_route(conf, whole.data);
    buf_release(&whole);
    inner = info[0] == '\0' || conf_has_path(endpoint) ? NULL : conf_route(conf, info);
    return endpoint == NULL || conf_has_path(inner) ? inner : endpoint;
}

static enum status check_encoding(const struct http_request *request)
{
    const char *encoding = http_param(request, "HTTP_CONTENT_ENCODING");

    return encoding == NULL || strcasecmp(encoding, "identity") == 0 ? ST_OK : ST_ENCODING;
}

/* Reads the whole raw body, after the checks that need no body. */
static enum status read_body(const struct http_request *request, struct delivery *d)
{
    enum status status;
    uint64_t length;

    status = http_length(request, &length);
    if (status == ST_OK && length != HTTP_LENGTH_UNKNOWN && length > d->endpoint->max_body)
        status = ST_TOO_LARGE;
    if (status == ST_OK)
        status = check_encoding(request);
    if (status == ST_OK)
        status = http_body(request, length, d->endpoint->max_body, &d->body);
    return status;
}

static const struct scheme *delivery_scheme(const struct delivery *d)
{
    return d->endpoint->policy.scheme;
}

enum status intake_delivery(const struct conf *conf, struct delivery *d, bool trusted, bool *stores)
{
    const struct http_request *request = d->request;
    enum status status;

    d->endpoint = route(conf, request);
    d->hides_path = conf_hides_paths(conf);
    if (d->endpoint == NULL) {
        misrouted_identify(conf, d);
        return ST_PATH;
    }
    if (d->endpoint->wrong != NULL) {
        d->conf_error = d->endpoint->wrong;
        return ST_CONF;
    }
    status = read_body(request, d);
    d->test = status == ST_OK && test_mark_valid(&d->endpoint->policy, request, &d->body);
    if (status == ST_OK && scheme_ping(delivery_scheme(d), request, &d->body))
        d->asked = "ping";
    else if (status == ST_OK && challenge_asked(delivery_scheme(d), request))
        d->asked = "challenge";
    if (d->asked != NULL)
        return ST_OK;
    if (status == ST_OK && trusted)
        status = scheme_trust(&d->endpoint->policy, request, &d->body, &d->verified);
    else if (status == ST_OK)
        status = scheme_verify(&d->endpoint->policy, request, &d->body, clock_wall(), &d->signature,
                               &d->verified);
    if (status == ST_OK)
        status = request_context(&d->endpoint->policy, d->endpoint->context, request, &d->context);
    if (status == ST_OK)
        status = event_parse(d->verified, &d->event);
    if (challenge_signed(delivery_scheme(d), request, d->event.doc,
                         d->event.type)) /* a challenge may lack an id or a type */
        d->asked = d->event.type == NULL || d->event.lacks_type ? "challenge" : d->event.type;
    else if (status == ST_OK)
        status = delivery_split(d);
    if (status == ST_OK)
        status = delivery_follow_up(d);
    if (status == ST_OK)
        status = delivery_annotate(d);
    *stores = status == ST_OK && d->asked == NULL;
    return d->asked != NULL ? ST_OK : status;
}

enum status intake_challenge(const struct conf *conf, struct delivery *d)
{
    d->endpoint = route(conf, d->request);
    if (d->endpoint == NULL || d->endpoint->wrong != NULL ||
        !challenge_asked(delivery_scheme(d), d->request))
        return ST_METHOD;
    d->asked = "challenge";
    return ST_OK;
}
