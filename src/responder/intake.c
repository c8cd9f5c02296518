#include "intake.h"

#include "common/clock.h"
#include "provider/called_url.h"
#include "provider/challenge.h"
#include "provider/request_context.h"
#include "provider/test_mark.h"
#include "provider/whole.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

/* Chooses between the endpoint that matches PATH_INFO alone (inner) and the one that matches the
 * full path (outer). The outer one wins, unless it has no path of its own, or the inner one has a
 * fixed path: that keeps its requests when a section with tenants is added. */
static bool inner_wins(const struct conf_endpoint *inner, const struct conf_endpoint *outer)
{
    if (outer == NULL || inner == NULL || !conf_has_path(inner))
        return outer == NULL;
    return !conf_has_path(outer) || (outer->has_tenants && strchr(inner->path, '{') == NULL);
}

/* Makes a section, or its tenant in the path, the delivery's endpoint. */
static enum status set_endpoint(const struct conf_endpoint *section, const char *path,
                                struct delivery *d)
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

/* Finds the endpoint by the full path or, if that fits better, by PATH_INFO alone. Web servers
 * split the path between SCRIPT_NAME and PATH_INFO in different places, but the full path is the
 * same behind each. REQUEST_URI is not used: a rewrite leaves the old path there. ST_PATH,
 * ST_NOMEM. */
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
    return inner_wins(inner, outer) ? set_endpoint(inner, info, d) : set_endpoint(outer, whole, d);
}

static const struct scheme *delivery_scheme(const struct delivery *d)
{
    return d->endpoint->policy.scheme;
}

/* Some providers test the URL with a request that has no signature. Returns its name, or NULL. */
static const char *unsigned_challenge(const struct delivery *d)
{
    if (scheme_ping(delivery_scheme(d), d->request, &d->body))
        return "ping";
    return challenge_requested(delivery_scheme(d), d->request) ? "challenge" : NULL;
}

/* Others test it with a signed event, which may lack an id or a type. Returns its name, or NULL. */
static const char *signed_challenge(const struct delivery *d)
{
    if (!challenge_signed(delivery_scheme(d), d->request, d->event.doc, d->event.type))
        return NULL;
    return d->event.type == NULL || d->event.lacks_type ? "challenge" : d->event.type;
}

/* A request to an unknown path may come from a stranger, or from a provider that was given the
 * wrong URL. Only its signature can tell, so it is verified against each endpoint. Anybody can
 * cause this work, so it has a budget, which is estimated in bytes hashed. */
enum {
    MISROUTED_BODY_MAX = 1 << 20,
    MISROUTED_BUDGET = 4 << 20,
    HMAC_COST = 2048,
    PUBKEY_COST = 128 << 10
};

/* Returns the cost of verifying the request; 0: it lacks the signature's header, or keys
 * would have to be fetched. */
static int64_t verification_cost(const struct scheme_policy *policy, const struct delivery *d)
{
    int64_t cost = 0;

    if (scheme_fetches_keys(policy))
        return 0;
    for (const struct scheme *s = policy->scheme; s != NULL; s = s->next_variant) {
        const char *header = scheme_header(s);

        if (header == NULL || http_header(d->request, header) != NULL ||
            http_header(d->request, TEST_MARK_HEADER) != NULL)
            cost +=
                (int64_t)d->body.len + (s->algorithm == ALGORITHM_HMAC ? HMAC_COST : PUBKEY_COST);
    }
    return cost * (policy->public_keys != NULL ? SECRETS_MAX : policy->secrets.count);
}

/* Makes the query the body, for a provider that sends its event there. */
static enum status read_query(struct delivery *d)
{
    buf_release(&d->body);
    buf_init(&d->body, SIZE_MAX - 1);
    buf_text(&d->body, http_param_or_empty(d->request, "QUERY_STRING"));
    return buf_status(&d->body, ST_NOMEM);
}

static bool read_small_body(struct delivery *d)
{
    uint64_t length;

    if (http_method_is(d->request, "GET"))
        return read_query(d) == ST_OK;
    return http_length(d->request, &length) == ST_OK &&
           (length == HTTP_LENGTH_UNKNOWN || length <= MISROUTED_BODY_MAX) &&
           http_body(d->request, length, MISROUTED_BODY_MAX, &d->body) == ST_OK;
}

/* Returns whether the endpoint verifies the request. Then its events are read, so that they can be
 * reported until the provider sends them again. A challenge has none. */
static bool verifies(const struct conf_endpoint *e, struct delivery *d)
{
    struct scheme_facts facts;

    if (scheme_verify(&e->policy, d->request, &d->body, clock_wall(), &facts, &d->verified) !=
        ST_OK)
        return false;
    d->endpoint = e;
    if (event_parse(d->verified, &d->event) != ST_OK || signed_challenge(d) != NULL ||
        delivery_split(d) != ST_OK) {
        d->elements.get = NULL;
        event_release(&d->event);
    }
    d->endpoint = NULL;
    return true;
}

static bool takes_method(const struct conf_endpoint *e, const struct http_request *request)
{
    return http_method_is(request, "POST") || scheme_takes_query(e->policy.scheme, request);
}

/* Sets d->meant_for to the endpoint that verifies the request, if there is one, and d->test. */
static void identify_misrouted(const struct conf *conf, struct delivery *d)
{
    int64_t spent = 0;

    for (int i = 0; i < conf->count && spent < MISROUTED_BUDGET && d->meant_for == NULL; i++) {
        const struct conf_endpoint *e = &conf->endpoints[i];

        if (e->wrong != NULL || !takes_method(e, d->request) ||
            verification_cost(&e->policy, d) == 0)
            continue;
        if (spent == 0 && !read_small_body(d))
            return;
        spent += verification_cost(&e->policy, d);
        d->test = test_mark_valid(&e->policy, d->request, &d->body);
        if (d->test || verifies(e, d))
            d->meant_for = e;
    }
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

    if (!takes_method(d->endpoint, request))
        return ST_METHOD;
    if (http_method_is(request, "GET"))
        return read_query(d);
    status = http_length(request, &length);
    if (status == ST_OK && length != HTTP_LENGTH_UNKNOWN && length > d->endpoint->max_body)
        status = ST_TOO_LARGE;
    if (status == ST_OK)
        status = check_encoding(request);
    if (status == ST_OK)
        status = http_body(request, length, d->endpoint->max_body, &d->body);
    return status;
}

/* Verifies the signature of the raw body, and only then parses it. */
static enum status verify_and_parse(struct delivery *d, bool skips_signature)
{
    const struct scheme_policy *policy = &d->endpoint->policy;
    enum status status;

    if (skips_signature)
        status = scheme_trust(policy, d->request, &d->body, &d->verified);
    else
        status =
            scheme_verify(policy, d->request, &d->body, clock_wall(), &d->signature, &d->verified);
    if (status == ST_SIG_FORGED)
        called_url_check(policy, d->request, &d->body, &d->signature);
    if (status == ST_OK)
        status = event_parse(d->verified, &d->event);
    if (status == ST_OK)
        status = whole_check(d->verified, &d->event.payload);
    if (status == ST_OK)
        status = request_context(policy, d->endpoint->context, d->request,
                                 d->event.payload.is_opaque, &d->context);
    return whole_explain(status, d->request, &d->body);
}

enum status intake_delivery(const struct conf *conf, struct delivery *d, bool skips_signature)
{
    enum status status = route(conf, d);

    if (status == ST_PATH)
        identify_misrouted(conf, d);
    if (status != ST_OK)
        return status;
    if (d->endpoint->wrong != NULL) {
        d->conf_error = d->endpoint->wrong;
        return ST_CONF;
    }
    status = read_body(d->request, d);
    if (status != ST_OK)
        return status;
    d->test = test_mark_valid(&d->endpoint->policy, d->request, &d->body);
    d->challenge = unsigned_challenge(d);
    if (d->challenge != NULL)
        return ST_OK;

    status = verify_and_parse(d, skips_signature);
    d->challenge = signed_challenge(d);
    if (status == ST_OK && d->challenge == NULL)
        status = delivery_split(d);
    if (status == ST_OK)
        status = delivery_follow_up(d);
    if (status == ST_OK)
        status = delivery_annotate(d);
    return d->challenge != NULL ? ST_OK : status;
}

enum status intake_challenge(const struct conf *conf, struct delivery *d)
{
    const bool may_be_challenge = http_method_is(d->request, "GET") ||
                                  http_method_is(d->request, "HEAD") ||
                                  challenge_by_options(d->request);
    enum status status = route(conf, d);

    if (status != ST_OK || !may_be_challenge)
        return may_be_challenge && d->unknown_tenant ? status : ST_METHOD;
    if (d->tenant != NULL && d->endpoint->wrong != NULL) {
        d->conf_error = d->endpoint->wrong;
        return ST_CONF;
    }
    if (d->endpoint->wrong != NULL || !challenge_requested(delivery_scheme(d), d->request))
        return ST_METHOD;
    d->challenge = "challenge";
    return ST_OK;
}

/* Returns whether a request can hold an event. A visit to the URL, with its secret, cannot. */
static bool has_content(const struct scheme *scheme, const struct http_request *request)
{
    const char *query = http_param(request, "QUERY_STRING");

    if (!http_method_is(request, "GET"))
        return http_method_is(request, "PUT") || http_method_is(request, "PATCH");
    return query != NULL && (strncmp(scheme->signature, "query:", strlen("query:")) != 0 ||
                             strchr(query, '&') != NULL);
}

/* Anybody may send an Authorization header or a URL, so there only a valid credential counts. */
static bool has_credential(struct delivery *d)
{
    const struct scheme *scheme = delivery_scheme(d);
    const char *header = scheme_header(scheme);
    struct scheme_facts facts = {.secret = 0};

    if (header != NULL && strcasecmp(header, "Authorization") != 0)
        return scheme_header_arrived(scheme, d->request);
    if (has_content(scheme, d->request) && read_small_body(d))
        (void)!scheme_verify(&d->endpoint->policy, d->request, &d->body, clock_wall(), &facts,
                             &d->verified);
    return facts.secret > 0;
}

bool intake_is_delivery(const struct conf *conf, struct delivery *d)
{
    if (http_method_is(d->request, "HEAD") || http_method_is(d->request, "OPTIONS"))
        return false;
    if (d->endpoint != NULL)
        return d->endpoint->wrong == NULL && has_credential(d);
    identify_misrouted(conf, d);
    return d->meant_for != NULL;
}
