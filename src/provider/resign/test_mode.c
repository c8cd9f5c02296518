#include "provider/test_mode.h"

#include "common/digest.h"
#include "common/jsonpath.h"
#include "renewal.h"

#include <stdlib.h>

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

/* Returns the position of the recorded secret, or -1. Release 1.8.0 and earlier recorded only the
 * short secret_tag of original.h. */
static int find_recorded(const struct secrets *secrets, const char *context)
{
    const char *recorded = jsonpath_find(context, "test_secret");
    const char *tag = jsonpath_find(context, "original.secret_tag");

    if (recorded == NULL)
        return tag == NULL ? -1 : renewal_find_secret(secrets, (int)strtol(tag, NULL, 10));
    for (int n = 0; n < secrets->count; n++) {
        if (fingerprint(secrets, n) == strtoll(recorded, NULL, 10))
            return n;
    }
    return -1;
}

/* Release 1.0.0 stored the request of a forward without any record of its secret. */
static bool predates_records(const char *context)
{
    return jsonpath_find(context, "original.signed_in") != NULL &&
           jsonpath_find(context, "original.secret_tag") == NULL &&
           jsonpath_find(context, "test_secret") == NULL;
}

bool test_mode_keep_secret(struct scheme_policy *policy, const char *context)
{
    const int own = find_recorded(&policy->secrets, context);

    if (own >= 0)
        renewal_keep_secret(policy, own, 1);
    return own >= 0 || (policy->secrets.count == 1 && predates_records(context));
}
