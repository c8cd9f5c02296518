/* Amazon SNS. AWS signs for every account, so the endpoint's secrets are the ARNs of its topics,
 * and the topic determines the only host that is called. */
#include "provider/protocol.h"

#include "common/log.h"
#include "http/web.h"
#include "provider/certificate.h"
#include "provider/field.h"
#include "sns_message.h"

#include <string.h>

enum { DER_MAX = 65536, CONFIRM_MS = 3500, RESPONSE_MAX = 4096, URL_MAX = 4096 };

const char *sns_check_topic(const char *secret, size_t len)
{
    char host[SNS_HOST_MAX];

    return sns_topic_host(secret, len, host)
               ? NULL
               : "is not a topic ARN: use arn:aws:sns:REGION:ACCOUNT:TOPIC";
}

/* Returns the topic's position among the secrets, from 1; 0: it is not configured. */
static int find_topic(const struct secrets *topics, const char *topic)
{
    for (int i = 0; i < topics->count; i++) {
        if (strcmp(topics->of[i].text, topic) == 0)
            return i + 1;
    }
    return 0;
}

static enum status check_signature(const struct scheme_policy *policy,
                                   const struct http_request *request, const struct sns_message *m)
{
    const struct digest_part text = {m->signed_text.data, m->signed_text.len};
    char host[SNS_HOST_MAX];
    const char *const hosts[] = {host, NULL};
    enum status status = ST_SIG_FORGED;
    struct buf der;

    buf_init(&der, DER_MAX);
    if (sns_topic_host(m->topic.data, m->topic.len, host))
        status = certificate_get(policy, hosts, request, m->certificate_url.data, &der);
    if (status == ST_OK)
        status = pubkey_verify(ALGORITHM_RSA, m->hash, (const unsigned char *)der.data, der.len,
                               &text, 1, m->signature, m->signature_len);
    buf_release(&der);
    return status;
}

enum status sns_verify(const struct scheme_policy *policy, const struct http_request *request,
                       const char *json, int *position)
{
    struct sns_message m;
    enum status status = sns_message_read(json, &m);
    int topic = status == ST_OK ? find_topic(&policy->secrets, m.topic.data) : 0;

    if (status == ST_OK)
        status = topic > 0 ? check_signature(policy, request, &m) : ST_SIG_FORGED;
    *position = status == ST_OK ? topic : 0;
    sns_message_release(&m);
    return status;
}

static const char *member_text(const struct event *event, const char *name)
{
    const char *text;

    return field_text_at(event->doc, name, URL_MAX, &text) == FIELD_OK ? text : "";
}

static bool is_on_topic_host(const struct protocol_delivery *d, const char *url)
{
    const char *topic = member_text(d->event, "TopicArn");
    char host[SNS_HOST_MAX];

    return sns_topic_host(topic, strlen(topic), host) &&
           certificate_url_path(url, d->policy->api != NULL ? d->policy->api : host) != NULL;
}

static bool visit(const char *url)
{
    const struct web_call call = {
        .url = url, .timeout_ms = CONFIRM_MS, .response_max = RESPONSE_MAX};
    struct web_response answer = {.error = "out of memory"};
    struct web *web = web_new();

    if (web == NULL || web_call(web, &call, &answer) != ST_OK)
        log_say("cannot confirm the SNS subscription: %s", answer.error);
    else if (answer.code != 200)
        log_say("cannot confirm the SNS subscription: HTTP %d", answer.code);
    buf_release(&answer.body);
    web_free(web);
    return answer.code == 200;
}

/* SNS retries for only a minute, so a failure parks the event, which keeps the URL for the
 * operator. UnsubscribeConfirmation has a SubscribeURL too, which would subscribe again. */
void sns_confirm(const struct protocol_delivery *d)
{
    const char *url = member_text(d->event, "SubscribeURL");

    if (strcmp(member_text(d->event, "Type"), "SubscriptionConfirmation") != 0)
        return;
    if (!is_on_topic_host(d, url))
        d->event->unreadable =
            "SubscribeURL is not on the topic's host: confirm in the SNS console";
    else if (!visit(url))
        d->event->unreadable =
            "confirmation failed: open the event's SubscribeURL, then skip the event";
}
