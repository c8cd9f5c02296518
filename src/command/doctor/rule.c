/* Checks the web server's rule that sends the requests for a route's URL to hookonce. No request is
 * signed, because any of them may reach the application. */
#include "doctor.h"

#include "command/send/reach.h"
#include "conf/route_url.h"
#include "http/own_response.h"
#include "provider/id_rules.h"

#include <string.h>

/* The response to one request. */
struct result {
    int code;          /* 0: none, which is reported */
    enum status error; /* ST_OK: it is not from hookonce */
};

static struct result ask(struct doctor *d, const struct conf_sink *forward, const char *url,
                         const char *header)
{
    struct web_response response;
    struct result result = {0};

    if (reach_check(url, forward->forwarded, header, &response) == ST_OK)
        result = (struct result){response.code, own_response_error(&response)};
    else
        doctor_report(d, DOCTOR_FAILED, "rule", "cannot be checked: %s", response.error);
    buf_release(&response.body);
    return result;
}

static bool has_token(const struct conf_endpoint *e, const char *url)
{
    for (int i = 0; i < e->policy.secrets.count; i++) {
        if (strstr(url, e->policy.secrets.of[i].text) != NULL)
            return true;
    }
    return false;
}

static void check_provider(struct doctor *d, const struct conf_sink *forward, const char *url)
{
    const struct conf_endpoint *e = forward->forwarded;
    const struct result result = ask(d, forward, url, "");

    if (result.code == 0 || result.error == ST_SIG_MISSING ||
        (result.error == ST_EVENT_ID && has_token(e, url)))
        return;
    if (result.error == ST_OK)
        doctor_report(d, DOCTOR_FAILED, "rule",
                      "not active: a POST got %d, but not from hookonce. Check the rule's "
                      "conditions, its target and its place in the file: see " REACH_GUIDE,
                      result.code);
    else if (result.error == ST_EVENT_ID)
        doctor_report(d, DOCTOR_FAILED, "rule",
                      "the rule supplies the token of endpoint %s, so anybody can send it events: "
                      "remove the rule",
                      e->name);
    else if (result.error == ST_PATH)
        doctor_report(d, DOCTOR_FAILED, "rule",
                      "the rule leads to hookonce, but not to endpoint %s: its target must end "
                      "with that endpoint's path",
                      e->name);
    else
        doctor_report(d, DOCTOR_FAILED, "rule", "the rule leads to hookonce, which responds: %s",
                      status_text(result.error));
}

/* A forward to an internal address does not pass the rule at this URL. */
static void check_exceptions(struct doctor *d, const struct conf_sink *forward, const char *url)
{
    if (route_url_calls(url, forward) &&
        ask(d, forward, url, "Hookonce-Key: check\n").error != ST_OK)
        doctor_report(d, DOCTOR_FAILED, "rule",
                      "forwards return to hookonce: the rule must skip requests with the header "
                      "Hookonce-Key, and no proxy may remove that header");
    if (ask(d, forward, url, "Origin: null\n").error != ST_OK)
        doctor_report(d, DOCTOR_FAILED, "rule",
                      "a buyer's POST does not reach the application: the rule must skip requests "
                      "with the header Origin, and no proxy may remove that header");
}

void doctor_rule(struct doctor *d, const struct conf_sink *forward, const char *url)
{
    const struct conf_endpoint *e = forward->forwarded;
    const int failed = d->failed;

    check_provider(d, forward, url);
    if (d->failed > failed)
        return;
    check_exceptions(d, forward, url);
    if (id_per_request(e->policy.scheme, NULL))
        doctor_report(d, DOCTOR_FAILED, "rule",
                      "endpoint %s has id = delivery, so a forward that returns could become a new "
                      "event: remove the rule, and give the provider the endpoint's own URL",
                      e->name);
    if (d->failed == failed)
        doctor_report(d, DOCTOR_OK, "rule",
                      "active: the provider reaches endpoint %s; forwards and browsers bypass it",
                      e->name);
}

void doctor_unchecked_rules(struct doctor *d, const struct conf *conf)
{
    for (const struct conf_sink *s = conf->sinks; s < conf->sinks + conf->sink_count; s++) {
        if (s->type == SINK_HTTP && s->forwarded != NULL && s->forwarded->wrong == NULL &&
            s->forwarded->policy.scheme->gateway != NULL)
            doctor_report(d, DOCTOR_NOTE, "rule",
                          "not checked for forward %s: if the gateway calls the shop's own URL, "
                          "give doctor that URL; see " REACH_GUIDE,
                          s->name);
    }
}
