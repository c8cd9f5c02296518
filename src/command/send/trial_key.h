/* trial_key.h: the Hookonce-Key and Hookonce-Event-Id that send, trigger and check-route give a
 * route. A trial key is made from a name and the event's id. It is never the key of a real forward,
 * so a trial cannot make the application ignore one. live_route.h has the exception. */
#ifndef HOOKONCE_TRIAL_KEY_H
#define HOOKONCE_TRIAL_KEY_H

#include "http/web.h"
#include "outbox/forward_key.h"
#include "provider/scheme_sign.h"

struct trial_key {
    const char *name;                     /* chosen by the user; NULL: a new one in each run */
    const char *real;                     /* the key to send instead; usually NULL */
    const char *subject;                  /* stands for the event in the key; NULL: its id does */
    struct secrets secrets;               /* sign the key; borrowed */
    const struct conf *conf;              /* whose secrets the route may quote; may be NULL */
    const struct conf_endpoint *endpoint; /* for whose forward the route stands; may be NULL */
    const char **last_verdict;            /* of a series, which reports only changes; may be NULL */
    bool rollback;                        /* the application must roll back */
    bool forged;                          /* the last request was meant to be rejected */
    char key[FORWARD_KEY_LEN + 1];        /* of the last request */
};

/* Sets trial->key. ST_INTERNAL, ST_NOMEM. */
enum status trial_key_make(struct trial_key *trial, const char *event_id);

/* Appends the id under which an endpoint would store the event of a request that is signed for url;
 * nothing if it would reject the request. */
void trial_key_event_id(const struct scheme_signing *signing, const char *url, const char *lines,
                        struct buf *id);
/* The same for the event's type. */
void trial_key_event_type(const struct scheme_signing *signing, const char *url, const char *lines,
                          struct buf *type);

/* Sets trial->key, and appends its headers to the header lines of such a request. */
enum status trial_key_add_headers(struct trial_key *trial, const struct scheme_signing *signing,
                                  const char *url, struct buf *lines);

/* Says on stderr whether the response confirms the key, unless it comes from hookonce itself.
 * After a 403, says which secret must sign the key. */
void trial_key_report(const struct trial_key *trial, const struct web_response *response,
                      bool success);

#endif
