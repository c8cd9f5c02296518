/* protocol.h: code for providers whose protocol a row of scheme_table.c cannot describe: mollie.c,
 * sns.c, cloudevents.c and google_play.c. The functions may send requests to the provider, which
 * take a few seconds at most. */
#ifndef HOOKONCE_PROTOCOL_H
#define HOOKONCE_PROTOCOL_H

#include "provider/event.h"
#include "provider/scheme.h"

#define PROTOCOL_ERROR_MAX 320

/* A verified request that is about to be stored. */
struct protocol_request {
    const struct scheme_policy *policy;
    const struct verified *verified;
    bool test; /* has a valid test mark */
    struct event *event;
    char *error; /* PROTOCOL_ERROR_MAX bytes, for the cause of ST_PROVIDER_API */
};

/* Replaces the event with one that contains the fetched object, or parks it. ST_PROVIDER_API:
 * Mollie must retry. ST_NOMEM. */
enum status mollie_fetch(const struct protocol_request *r);

/* Returns NULL, or why a configured secret is not a topic. */
const char *sns_check_topic(const char *secret, size_t len) MUST_CHECK;
/* Verifies a message; statuses as for scheme_verify. json: the body, checked by jsonscan_check.
 * *position: of its topic among the secrets, from 1. */
enum status sns_verify(const struct scheme_policy *policy, const struct http_request *request,
                       const char *json, int *position);
/* Confirms a SubscriptionConfirmation, or parks it. Ignores other events. */
void sns_confirm(const struct protocol_request *r);

/* Returns the Content-Type of a CloudEvent in JSON, or of an array of them. */
const char *cloudevents_media_type(const char *json);

/* Appends the type of the notification in a decoded Pub/Sub message, such as SUBSCRIPTION_RENEWED.
 * Returns false if the message has none. */
bool google_play_type(const char *json, struct buf *out) MUST_CHECK;
/* Checks the notification's app, and parks a message that names none. ST_SIG_CLAIM, with the reason
 * in facts: it is for another app. ST_NOMEM. */
enum status google_play_check(const struct protocol_request *r, struct scheme_facts *facts);

#endif
