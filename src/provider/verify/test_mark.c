#include "provider/test_mark.h"

#include "common/clock.h"
#include "provider/scheme_sign.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { VALID_SECONDS = 300, MAC_LEN = 32 };

/* Computes a mark's MAC. Its key is derived from the secret, so that a mark is never valid as a
 * provider's signature, and the response to a challenge is never valid as a mark. */
static enum status compute(const char *secret, int64_t time, const void *body, size_t len,
                           unsigned char mac[DIGEST_MAX])
{
    char stamp[24];
    int stamp_len = snprintf(stamp, sizeof(stamp), "%" PRId64 ".", time);
    const struct digest_part seed = {secret, strlen(secret)};
    const struct digest_part parts[] = {{stamp, (size_t)stamp_len}, {len > 0 ? body : "", len}};
    unsigned char key[DIGEST_MAX];
    enum status status =
        digest_hmac(DIGEST_SHA256, TEST_MARK_HEADER, strlen(TEST_MARK_HEADER), &seed, 1, key);

    if (status == ST_OK)
        status = digest_hmac(DIGEST_SHA256, key, MAC_LEN, parts, ARRAY_LEN(parts), mac);
    explicit_bzero(key, sizeof(key));
    return status;
}

/* Returns the secret that a mark is made with. For Mollie, a marked event is not checked against
 * the provider's API, so the mark requires the API key. The endpoint's secret would be too weak,
 * because it is part of the URL and appears in access logs. */
static const char *mark_secret(const struct scheme_policy *policy, int n)
{
    return policy->api_key != NULL ? policy->api_key : policy->secrets.of[n].text;
}

enum status test_mark_write(const struct scheme_policy *policy, const void *body, size_t len,
                            struct buf *lines)
{
    int64_t now = clock_wall();
    unsigned char mac[DIGEST_MAX];

    if (policy->secrets.count == 0 || compute(mark_secret(policy, 0), now, body, len, mac) != ST_OK)
        return ST_INTERNAL;
    buf_format(lines, TEST_MARK_HEADER ": %" PRId64 ".", now);
    encode(ENCODE_HEX, mac, MAC_LEN, lines);
    buf_text(lines, "\n");
    return buf_status(lines, ST_INTERNAL);
}

static bool parse_fresh(const char *value, int64_t *time, unsigned char mac[MAC_LEN])
{
    int64_t now = clock_wall();
    size_t len;
    char *end;

    *time = strtoll(value, &end, 10);
    return *end == '.' && *time >= now - VALID_SECONDS && *time <= now + VALID_SECONDS &&
           decode(ENCODE_HEX, end + 1, strlen(end + 1), mac, MAC_LEN, &len) && len == MAC_LEN;
}

static bool is_public_key(const char *secret)
{
    return !scheme_is_hmac_key(KEY_TEXT, secret, strlen(secret));
}

bool test_mark_valid(const struct scheme_policy *policy, const struct http_request *request,
                     const struct buf *body)
{
    const char *value = http_header(request, TEST_MARK_HEADER);
    unsigned char given[MAC_LEN], mac[DIGEST_MAX];
    int64_t time;

    if (value == NULL || !scheme_can_test(policy) || !parse_fresh(value, &time, given))
        return false;
    for (int i = 0; i < policy->secrets.count; i++) {
        const char *secret = mark_secret(policy, i);

        if (!is_public_key(secret) && compute(secret, time, body->data, body->len, mac) == ST_OK &&
            digest_equal(mac, given, MAC_LEN))
            return true;
    }
    return false;
}
