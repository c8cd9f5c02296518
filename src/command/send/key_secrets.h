/* key_secrets.h: the secrets with which a testing command signs the key for a route. They are those
 * of a real forward, so that no route passes a test and then rejects hookonce. */
#ifndef HOOKONCE_KEY_SECRETS_H
#define HOOKONCE_KEY_SECRETS_H

#include "conf/conf.h"

/* endpoint is NULL with --secret, which policy then has. The variable HOOKONCE_SECRET then stands
 * for application_secret or forward_secret, unless a configuration shows that real forwards lack
 * it; stderr then says so. The result borrows its texts. */
struct secrets key_secrets_for(const struct conf_endpoint *endpoint,
                               const struct scheme_policy *policy, const char *url) MUST_CHECK;

#endif
