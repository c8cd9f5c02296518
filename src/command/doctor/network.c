/* Checks through the network: the address that the provider has, and the sinks. */
#include "doctor.h"

#include "command/send/probe.h"
#include "command/send/server_errors.h"
#include "command/send/signer.h"
#include "common/clock.h"
#include "conf/tenant.h"

#include <inttypes.h>
#include <json-c/json_object.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

enum { SINK_MS = 10000, SINK_ANSWER = 4096 };

/* Asks with GET, which gives the receiver no message. Any answer shows a running server. */
static void look_at_sink(struct doctor *d, struct web *web, const struct conf_sink *sink)
{
    const struct web_call call = {
        .url = sink->policy.url, .timeout_ms = SINK_MS, .response_max = SINK_ANSWER};
    struct web_response answer;

    if (web_call(web, &call, &answer) == ST_OK)
        doctor_say(d, DOCTOR_OK, sink->name, "the sink is reachable");
    else
        doctor_say(d, DOCTOR_FAILED, sink->name,
                   "the sink cannot be reached: %s: check its url and the firewall", answer.error);
    buf_release(&answer.body);
}

void doctor_sinks(struct doctor *d, const struct conf *conf)
{
    struct web *web = web_new();

    for (int i = 0; web != NULL && i < conf->sink_count; i++) {
        if (conf->sinks[i].wrong == NULL && conf->sinks[i].type == SINK_HTTP)
            look_at_sink(d, web, &conf->sinks[i]);
    }
    web_free(web);
}

static void say_answer(struct doctor *d, struct web_response *answer, enum status status,
                       int64_t ms)
{
    const char *foreign = status == ST_OK ? server_error_answer(answer, false) : NULL;
    const char *says = status == ST_OK ? signer_answer(answer) : answer->error;

    if (status != ST_OK)
        doctor_say(d, DOCTOR_FAILED, "address", "%s: %s", says,
                   answer->untrusted
                       ? "providers will reject the certificate too: install one for this host "
                         "name, with its chain"
                       : "check the host name, and that the firewall admits the provider");
    else if (foreign != NULL)
        doctor_say(d, DOCTOR_FAILED, "address", "%d, but not from hookonce: %s", answer->code,
                   foreign);
    else if (answer->code == 200 || answer->code == 204)
        doctor_say(d, DOCTOR_OK, "address",
                   "a signed event was accepted (%s) in %" PRId64
                   " ms; only a delivery from the provider proves the secret",
                   says, ms);
    else
        doctor_say(d, DOCTOR_FAILED, "address", "%d %s: see the log for details", answer->code,
                   says);
}

/* Posts an event, signed as the endpoint's provider would sign. */
static void doctor_post(struct doctor *d, const struct conf_endpoint *e, const char *url)
{
    struct scheme_policy policy = e->policy; /* points into the configuration */
    struct web_response answer = {.error = "out of memory"};
    struct json_object *event = NULL;
    struct web *web = web_new();
    char id[64];
    struct scheme_signing signing = {
        .policy = &policy, .time = clock_wall(), .id = id, .type = PROBE_TYPE, .test = true};
    enum status status = ST_NOMEM;
    int64_t began = clock_ms();

    snprintf(id, sizeof(id), "doctor_%" PRId64 "_%d", clock_wall(), (int)getpid());
    if (policy.url == NULL)
        policy.url = url;
    signing.body = probe_write(policy.scheme, id, 0, &event);
    if (signing.body != NULL && web != NULL) {
        signing.len = strlen(signing.body);
        status = signer_post(web, url, &signing, &answer);
    }
    say_answer(d, &answer, status, clock_ms() - began);
    buf_release(&answer.body);
    json_object_put(event);
    web_free(web);
}

void doctor_address(struct doctor *d, const struct conf *conf, const char *url)
{
    const struct conf_endpoint *e = conf_route_url(conf, url);
    struct tenant *tenant = NULL;

    if (e != NULL && e->wrong == NULL && e->has_tenants)
        e = tenant_at(e, conf_url_path(conf, url), &tenant) == ST_OK ? &tenant->endpoint : NULL;
    if (e == NULL)
        doctor_say(d, DOCTOR_FAILED, "address",
                   "no endpoint matches this URL: correct the URL or the endpoint's path setting");
    else if (e->wrong != NULL || !scheme_can_sign(&e->policy))
        doctor_say(d, DOCTOR_NOTE, "address", "cannot sign a test event for endpoint %s", e->name);
    else if (strncmp(probe_place(e->policy.scheme->type), "is:", 3) == 0)
        doctor_say(d, DOCTOR_NOTE, "address",
                   "not tested: all events of %s have the same type, so its handler would "
                   "process the test event",
                   e->name);
    else
        doctor_post(d, e, url);
    tenant_free(tenant);
}
