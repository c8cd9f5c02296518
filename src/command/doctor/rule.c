/* Checks the web server's rule that sends the requests for a route's URL to hookonce. No request is
 * signed, because any of them may reach the application. */
#include "doctor.h"

#include "command/send/reach.h"
#include "common/url.h"
#include "conf/route_url.h"
#include "http/own_response.h"
#include "provider/id_rules.h"

/* Returns whether hookonce or its front responds to a request with this header. */
static bool is_caught(struct doctor *d, const struct conf_sink *forward, const struct rule_way *way,
                      const char *header)
{
    SCOPED(web_response) response = {0};
    bool caught = false;

    if (rule_check_post_by(way, forward->forwarded, header, &response) == ST_OK)
        caught = own_response_error(&response) != ST_OK || response.front[0] != '\0';
    else
        doctor_report(d, DOCTOR_FAILED, "rule", "cannot be checked: %s", response.error);
    return caught;
}

/* A forward to an internal address does not pass the rule at this URL. */
static void check_exceptions(struct doctor *d, const struct conf_sink *forward, const char *url,
                             const struct rule_way *way)
{
    if (route_url_calls(url, forward) && is_caught(d, forward, way, "Hookonce-Key: check\n"))
        doctor_report(d, DOCTOR_FAILED, "rule",
                      "forwards return to hookonce: the rule must skip requests with the header "
                      "Hookonce-Key, and no proxy may remove that header");
    if (is_caught(d, forward, way, "Origin: null\n"))
        doctor_report(d, DOCTOR_FAILED, "rule",
                      "a buyer's POST does not reach the application: the rule must skip requests "
                      "with the header Origin, and no proxy may remove that header");
}

static void check_active(struct doctor *d, const struct conf_sink *forward, const char *url,
                         const struct rule_way *way, const struct rule_result *result)
{
    const struct conf_endpoint *e = forward->forwarded;
    char host[URL_HOST_MAX];
    const int failed = d->failed;

    if (result->note != NULL)
        doctor_report(d, DOCTOR_NOTE, "rule", "%s", result->note);
    check_exceptions(d, forward, url, way);
    if (id_per_request(e->policy.scheme, NULL))
        doctor_report(d, DOCTOR_FAILED, "rule",
                      "endpoint %s has id = delivery, so a forward that returns could become a new "
                      "event: remove the rule, and give the provider the endpoint's own URL",
                      e->name);
    if (d->failed == failed)
        doctor_report(d, DOCTOR_OK, "rule",
                      "%s; forwards and browsers bypass it. The provider must call the host %s",
                      result->detail, url_host(url, host));
}

void doctor_rule(struct doctor *d, const struct conf_sink *forward, const char *url)
{
    struct rule_result result;
    SCOPED(rule_way) way = {0};

    rule_check(forward->conf, forward->forwarded, url, &way, &result);
    if (result.state == RULE_WORKS)
        check_active(d, forward, url, &way, &result);
    else
        doctor_report(d, DOCTOR_FAILED, "rule", "%s", result.detail);
}

bool doctor_declared_rule(struct doctor *d, const struct conf *conf, const char *url)
{
    const struct conf_sink *forward = reach_forward(conf, url);

    if (forward == NULL || forward->forwarded->rule == RULE_NONE)
        return false;
    doctor_rule(d, forward, url);
    return true;
}

void doctor_unchecked_rules(struct doctor *d, const struct conf *conf)
{
    for (const struct conf_sink *s = conf->sinks; s < conf->sinks + conf->sink_count; s++) {
        if (s->type == SINK_HTTP && s->forwarded != NULL && s->forwarded->wrong == NULL &&
            s->forwarded->rule == RULE_NONE && s->forwarded->policy.scheme->gateway != NULL)
            doctor_report(d, DOCTOR_NOTE, "rule",
                          "not checked for forward %s: if the gateway calls the shop's own URL, "
                          "give doctor that URL; see " RULE_GUIDE,
                          s->name);
    }
}
