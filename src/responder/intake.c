#include "intake.h"

#include "common/clock.h"
#include "misrouted.h"
#include "provider/challenge.h"
#include "provider/request_context.h"
#include "provider/test_mark.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

/* Returns whether the endpoint of PATH_INFO alone wins over that of the whole path. A fixed path
 * keeps its requests when a section with tenants is added. */
static bool inner_wins(const struct conf_endpoint *inner, const struct conf_endpoint *outer)
{
    if (outer == NULL || inner == NULL || !conf_has_path(inner))
        return outer == NULL;
    return !conf_has_path(outer) || (outer->has_tenants && strchr(inner->path, '{') == NULL);
}

/* Makes a section, or its tenant in the path, the delivery's endpoint. */
static enum status enter(const struct conf_endpoint *section, const char *path, struct delivery *d)
{
    enum status status = ST_OK;

    if (section == NULL)
        return ST_PATH;
    if (section->has_tenants && section->wrong == NULL)
        status = tenant_at(section, path, &d->tenant);
    d->unknown_tenant = status == ST_PATH;
    if (status == ST_OK)
        d->endpoint = d->tenant != NULL ? &d->tenant->endpoint : section;
    return status;
}

/* Finds the endpoint of the whole path or, if it fits better, that of PATH_INFO alone. Servers cut
 * the path in different places, but the whole path is the same behind each. REQUEST_URI is not
 * used: a rewrite leaves the old path there. ST_PATH, ST_NOMEM. */
static enum status route(const struct conf *conf, struct delivery *d)
{
    const char *info = http_param_or_empty(d->request, "PATH_INFO");
    const struct conf_endpoint *outer = NULL, *inner;
    char whole[CONF_PATH_MAX + 1];

    if (snprintf(whole, sizeof(whole), "%s%s", http_param_or_empty(d->request, "SCRIPT_NAME"),
                 info) <= CONF_PATH_MAX)
        outer = conf_route(conf, whole);
    inner = info[0] == '\0' ? NULL : conf_route(conf, info);
    d->hides_path = conf_hides_paths(conf);
    return inner_wins(inner, outer) ? enter(inner, info, d) : enter(outer, whole, d);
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
    enum status status = route(conf, d);

    if (status == ST_PATH)
        misrouted_identify(conf, d);
    if (status != ST_OK)
        return status;
    if (d->endpoint->wrong != NULL) {
        d->conf_error = d->endpoint->wrong;
        return ST_CONF;
    }
    status = read_body(request, d);
    d->test = status == ST_OK && test_mark_valid(&d->endpoint->policy, request, &d->body);
    if (status == ST_OK && scheme_ping(delivery_scheme(d), request, &d->body))
        d->challenge = "ping";
    else if (status == ST_OK && challenge_requested(delivery_scheme(d), request))
        d->challenge = "challenge";
    if (d->challenge != NULL)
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
        d->challenge = d->event.type == NULL || d->event.lacks_type ? "challenge" : d->event.type;
    else if (status == ST_OK)
        status = delivery_split(d);
    if (status == ST_OK)
        status = delivery_follow_up(d);
    if (status == ST_OK)
        status = delivery_annotate(d);
    *stores = status == ST_OK && d->challenge == NULL;
    return d->challenge != NULL ? ST_OK : status;
}

enum status intake_challenge(const struct conf *conf, struct delivery *d)
{
    enum status status = route(conf, d);

    if (status != ST_OK)
        return d->unknown_tenant ? status : ST_METHOD;
    if (d->tenant != NULL && d->endpoint->wrong != NULL) {
        d->conf_error = d->endpoint->wrong;
        return ST_CONF;
    }
    if (d->endpoint->wrong != NULL || !challenge_requested(delivery_scheme(d), d->request))
        return ST_METHOD;
    d->challenge = "challenge";
    return ST_OK;
}
