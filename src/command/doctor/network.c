/* Checks over the network: of the URL that the provider posts to, and of the sinks. */
#include "doctor.h"

#include "admin/forward_proof.h"
#include "command/send/probe.h"
#include "command/send/reach.h"
#include "command/send/server_errors.h"
#include "command/send/signer.h"
#include "common/audience.h"
#include "common/clock.h"
#include "common/jsonobject.h"
#include "common/text.h"
#include "common/url.h"
#include "conf/known_secrets.h"
#include "conf/sink_advice.h"
#include "conf/tenant.h"
#include "inbox/receipt.h"
#include "outbox/sink_request.h"
#include "provider/key_probe.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

enum { SINK_RESPONSE_MAX = 4096 };

/* The longest wait for a sink. The dashboard must have the result before its request ends. */
static int sink_max_ms(void)
{
    return audience_get() == AUDIENCE_BROWSER ? 5000 : 30000;
}

static const char *receiver_of(const struct conf_sink *sink)
{
    return sink->forwarded != NULL ? "application" : "sink";
}

static void report_unreachable(struct doctor *d, const struct conf_sink *sink,
                               const struct web_response *response)
{
    char error[2 * WEB_ERROR_MAX];

    snprintf(error, sizeof(error), "%s%s", response->error,
             response->untrusted ? ""
                                 : ": check that the receiver runs, then url and the firewall");
    if (response->untrusted)
        sink_advice_append(sink, SINK_UNTRUSTED, error, sizeof(error));
    else if (response->timed_out && sink->timeout_ms <= sink_max_ms())
        sink_advice_append(sink, SINK_TIMED_OUT, error, sizeof(error));
    doctor_report(d, DOCTOR_FAILED, sink->name, "the %s cannot be reached: %s", receiver_of(sink),
                  error);
}

/* The probe's URL is not the route, so any status up to 501 may come from a working application.
 * The higher ones are those of a proxy or a web server that cannot reach it. */
static bool is_gateway_error(int code)
{
    return code >= 502;
}

static void report_reachable(struct doctor *d, const struct conf_sink *sink,
                             const struct sink_request *probe, int code)
{
    const char *problem = findings_failing(&d->health.findings, sink->name);

    if (problem == NULL && code == 500)
        problem = "it responds with HTTP 500: see its log";
    if (problem != NULL)
        doctor_report(d, DOCTOR_NOTE, sink->name, "the %s is reachable, but %s", receiver_of(sink),
                      problem);
    else
        doctor_report(d, DOCTOR_OK, sink->name, "the %s is reachable%s", receiver_of(sink),
                      probe->connect_only ? " (its URL has no path, so no request was sent)" : "");
}

/* Sends the dispatcher's probe, and leaves error empty if the receiver responds. */
static void check_sink(struct doctor *d, struct web *web, const struct conf_sink *sink,
                       const struct sink_request *probe, char error[WEB_ERROR_MAX])
{
    const struct web_call call = {.url = probe->url.data,
                                  .headers = probe->headers.data,
                                  .connect_only = probe->connect_only,
                                  .timeout_ms = sink->timeout_ms < sink_max_ms() ? sink->timeout_ms
                                                                                 : sink_max_ms(),
                                  .response_max = SINK_RESPONSE_MAX,
                                  .authorities = sink->authorities};
    SCOPED(web_response) response = {0};

    if (web_call(web, &call, &response) != ST_OK) {
        text_clean(error, WEB_ERROR_MAX, response.error, WEB_ERROR_MAX, 0);
        report_unreachable(d, sink, &response);
    } else if (is_gateway_error(response.code)) {
        snprintf(error, WEB_ERROR_MAX, "HTTP %d", response.code);
        doctor_report(d, DOCTOR_FAILED, sink->name,
                      "the %s cannot be reached: its web server responds with %s: check that the "
                      "%s runs",
                      receiver_of(sink), error, receiver_of(sink));
    } else {
        report_reachable(d, sink, probe, response.code);
    }
}

/* A standby and the monitoring role cannot store the result, which is printed all the same. */
static void test_sink(struct doctor *d, struct db *db, struct web *web,
                      const struct conf_sink *sink)
{
    SCOPED(sink_request) probe = {0};
    char error[WEB_ERROR_MAX] = "";

    if (sink_request_init(&probe, sink, &(struct sink_message){.probe = true}) != ST_OK) {
        doctor_report(d, DOCTOR_FAILED, sink->name, "out of memory");
        return;
    }
    check_sink(d, web, sink, &probe, error);
    /* The result is already reported, also to a user who may not write to the database. */
    if (db != NULL && sink->forwarded != NULL)
        (void)forward_proof_store_test(db, sink->name, error[0] != '\0' ? error : NULL);
}

void doctor_sinks(struct doctor *d, struct db *db, const struct conf *conf)
{
    SCOPED(web) *web = web_new();

    for (int i = 0; web != NULL && i < conf->sink_count; i++) {
        if (conf->sinks[i].wrong == NULL && conf->sinks[i].type == SINK_HTTP)
            test_sink(d, db, web, &conf->sinks[i]);
    }
}

void doctor_failed_tests(struct doctor *d, struct db *db, const struct conf *conf)
{
    for (int i = 0; i < conf->sink_count; i++) {
        const struct conf_sink *sink = &conf->sinks[i];
        struct forward_proof proof;

        if (forward_proof_load(db, sink, &proof) == ST_OK && proof.kind == PROOF_TEST_FAILED)
            doctor_report(d, DOCTOR_NOTE, sink->name, "%s; %s", proof.text,
                          ADVICE("repeat it with hookonce doctor --forwards",
                                 "repeat it with Test connection"));
    }
}

static void report_response(struct doctor *d, struct web_response *response, enum status status,
                            const char *foreign, const char *line, int64_t ms)
{
    const char *text = status == ST_OK ? line : response->error;

    if (status != ST_OK)
        doctor_report(d, DOCTOR_FAILED, "address", "%s: %s", text,
                      response->untrusted
                          ? "providers will reject the certificate too: install one for this host "
                            "name, with its chain"
                          : "check the host name, and that the firewall admits the provider");
    else if (foreign != NULL)
        doctor_report(d, DOCTOR_FAILED, "address", "%d, but not from hookonce: %s", response->code,
                      foreign);
    else if (response->code == 200 || response->code == 204)
        doctor_report(d, DOCTOR_OK, "address",
                      "hookonce verified and %s a signed self-test event in %" PRId64
                      " ms; only a delivery from the provider proves the secret",
                      strstr(text, outcome_word(OUTCOME_SPOOLED)) != NULL ? "spooled" : "stored",
                      ms);
    else
        doctor_report(d, DOCTOR_FAILED, "address", "%d %s: see the log for details", response->code,
                      text);
}

/* A signed event must not reach an application, which may have the same secret. A web server may
 * replace hookonce's rejection with an error page, so its status alone proves nothing either way.
 */
static bool hookonce_responds(struct doctor *d, const struct conf_endpoint *e, const char *url)
{
    SCOPED(web_response) response = {0};
    enum status status = rule_check_post(url, NULL, "", &response);
    const char *foreign = server_error_of_check(&response);
    bool responds = status == ST_OK && foreign == NULL;

    if (!responds && status == ST_OK &&
        response.code == status_http_to(ST_SIG_MISSING, e->wants_401))
        doctor_report(d, DOCTOR_NOTE, "address",
                      "not tested: an unsigned request got the expected status %d, but not "
                      "hookonce's text, so no signed event was sent. Either the site shows its own "
                      "error pages, which is harmless, or this URL leads to an application or a "
                      "login: send a test event from the provider to find out",
                      response.code);
    else if (!responds)
        report_response(d, &response, status, foreign, "", 0);
    return responds;
}

/* Posts an event, signed as the endpoint's provider would sign. */
static void post_test_event(struct doctor *d, const struct conf_endpoint *e, const char *url)
{
    struct scheme_policy policy = e->policy; /* points into the configuration */
    SCOPED(web_response) response = {.error = "out of memory"};
    SCOPED(json_object) *event = NULL;
    SCOPED(web) *web = web_new();
    char id[64], line[EXCERPT_MAX] = "";
    struct scheme_signing signing = {
        .policy = &policy, .time = clock_wall(), .id = id, .type = PROBE_TYPE, .test = true};
    enum status status = ST_NOMEM;
    int64_t began = clock_ms();

    snprintf(id, sizeof(id), "doctor_%" PRId64 "_%d", clock_wall(), (int)getpid());
    if (policy.url == NULL)
        policy.url = url;
    signing.body = probe_write(policy.scheme, id, PROBE_TEXT, 0, &event);
    if (signing.body != NULL && web != NULL) {
        signing.len = strlen(signing.body);
        status = signer_post(web, url, &signing, &response, line);
    }
    report_response(d, &response, status, server_error_explain(&response, PECULIAR_NOTHING), line,
                    clock_ms() - began);
}

static void test_endpoint(struct doctor *d, const struct conf_endpoint *e, const char *url)
{
    if (!scheme_can_sign(&e->policy))
        doctor_report(d, DOCTOR_NOTE, "address",
                      "hookonce responds, but cannot sign a test event for endpoint %s", e->name);
    else if (!probe_keeps_type(&e->policy))
        doctor_report(
            d, DOCTOR_NOTE, "address",
            "hookonce responds, but is not tested: %s would not give the test event the type " PROBE_TYPE
            ", so it would be processed like a real one",
            e->name);
    else
        post_test_event(d, e, url);
}

static void check_key_source(struct doctor *d, const struct conf_endpoint *e)
{
    char error[SCHEME_DETAIL_MAX];

    if (key_probe(&e->policy, error))
        doctor_report(d, DOCTOR_OK, "keys", "the provider's public keys can be fetched");
    else
        doctor_report(d, DOCTOR_FAILED, "keys", "%s", error);
}

static void report_unmatched(struct doctor *d, const struct conf *conf)
{
    const struct conf_endpoint *e = conf->endpoints;

    if (conf->count == 1 && e->wrong == NULL && conf_has_path(e))
        doctor_report(d, DOCTOR_FAILED, "address", "no endpoint matches this URL. " RULE_USE_PATH,
                      e->name, e->path);
    else
        doctor_report(
            d, DOCTOR_FAILED, "address",
            "no endpoint matches this URL: it must end with one of the endpoints' paths above");
}

/* An endpoint with a rule has a periodic test of its own, and one with tenants gets none. */
static void note_missing_base_url(struct doctor *d, const struct conf *conf,
                                  const struct conf_endpoint *e, const char *url)
{
    const char *path = conf_url_path(conf, url);
    const struct url parts = url_split(url);
    char base[URL_JOINED_MAX], shown[REDACT_TEXT_MAX];

    if (conf->base_url != NULL || !conf_has_path(e) || e->rule != RULE_NONE || path == NULL)
        return;
    snprintf(base, sizeof(base), "%.*s%.*s", (int)(parts.login - url), url,
             (int)(path - parts.host), parts.host);
    doctor_report(d, DOCTOR_NOTE, "base_url",
                  "no alert will tell you if this URL stops working: add base_url = %s at the top "
                  "of the configuration, and run this check again",
                  known_secrets_redact_url(conf, base, shown));
}

static void check_endpoint_url(struct doctor *d, const struct conf *conf, const char *url)
{
    const struct conf_endpoint *e = conf_route_url(conf, url);
    SCOPED(tenant) *tenant = NULL;

    if (e != NULL && e->wrong == NULL && e->has_tenants)
        e = tenant_at(e, conf_url_path(conf, url), &tenant) == ST_OK ? &tenant->endpoint : NULL;
    if (e == NULL)
        report_unmatched(d, conf);
    else if (e->wrong != NULL)
        doctor_report(d, DOCTOR_NOTE, "address", "cannot sign a test event for endpoint %s",
                      e->name);
    else if (hookonce_responds(d, e, url))
        test_endpoint(d, e, url);
    if (e != NULL && e->wrong == NULL && tenant == NULL)
        note_missing_base_url(d, conf, e, url);
    if (e != NULL && e->wrong == NULL && e->policy.scheme->jwt.on &&
        scheme_fetches_keys(&e->policy))
        check_key_source(d, e);
}

void doctor_url(struct doctor *d, const struct conf *conf, const char *url)
{
    const struct conf_sink *forward = reach_forward(conf, url);

    if (forward != NULL)
        doctor_rule(d, forward, url);
    else
        check_endpoint_url(d, conf, url);
}
