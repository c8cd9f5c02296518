#include "provider/test_mode.h"

#include "common/digest.h"
#include "common/jsonpath.h"
#include "renewal.h"

#include <stdlib.h>
#include <string.h>

/* Long enough that no other secret matches by chance, and far too short to reveal one of Stripe's.
 */
static int64_t fingerprint(const struct secrets *secrets, int n)
{
    return (int64_t)(digest_quick(secrets->of[n].text) % INT32_MAX);
}

void test_mode_record(const struct scheme_policy *policy, int secret, struct jsonbuild context)
{
    jsonbuild_number(context, "test_secret", fingerprint(&policy->secrets, secret - 1));
}

/* Returns the position of the secret with that fingerprint, or -1. */
static int find_secret(const struct secrets *secrets, int64_t wanted)
{
    for (int n = 0; n < secrets->count; n++) {
        if (fingerprint(secrets, n) == wanted)
            return n;
    }
    return -1;
}

bool test_mode_keep_secret(struct scheme_policy *policy, const char *context)
{
    const char *recorded = jsonpath_find(context, "test_secret");
    const char *tag = jsonpath_find(context, "original.secret_tag");
    int own;

    if (recorded != NULL)
        own = find_secret(&policy->secrets, strtoll(recorded, NULL, 10));
    else if (tag != NULL) /* release 1.8.0 and earlier recorded only the short tag of original.h */
        own = renewal_find_secret(&policy->secrets, (int)strtol(tag, NULL, 10));
    else /* release 1.0.0 stored the request of a forward without any record of its secret */
        return policy->secrets.count == 1 && jsonpath_find(context, "original.signed_in") != NULL;
    if (own >= 0)
        renewal_keep_secret(policy, own, 1);
    return own >= 0;
}

bool test_mode_is_test_key(const char *api_key)
{
    return strstr(api_key, "_test_") != NULL;
}
