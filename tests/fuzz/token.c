/* A JWT's parser: a token has one spelling, and no input verifies without the key. The input is
 * read as a token, as the claims of a signed token, as an event with encoded members, and as a
 * header with a certificate chain. */
#include "common/jsonscan.h"
#include "common/jsontext.h"
#include "input.h"
#include "provider/event.h"
#include "provider/jwt.h"

#include <string.h>

enum { NOW = 1767225600 };

static const unsigned char secret[] = "secret", unknown[] = "no seed is signed with this";

static void check_spelling(const struct buf *text, const struct jwt *jwt)
{
    struct buf again = BUF(text->len);

    encode_base64url(jwt->header.data, jwt->header.len, &again);
    buf_text(&again, ".");
    encode_base64url(jwt->claims.data, jwt->claims.len, &again);
    buf_text(&again, ".");
    encode_base64url(jwt->signature.data, jwt->signature.len, &again);
    MUST(!buf_failed(&again) && again.len == text->len);
    MUST(memcmp(again.data, text->data, text->len) == 0);
    buf_release(&again);
}

static void read_as_token(const struct buf *text, enum algorithm algorithm)
{
    const char *why = NULL;
    struct jwt jwt;

    if (jwt_parse(text->data, text->len, algorithm, &jwt, &why) == ST_OK) {
        check_spelling(text, &jwt);
        MUST(jsonscan_check(jwt.claims.data, jwt.claims.len) == ST_OK);
        MUST(jwt_verify(&jwt, unknown, sizeof(unknown)) == ST_SIG_FORGED);
    }
    MUST(why != NULL);
    jwt_release(&jwt);
}

static void read_as_claims(const struct buf *text)
{
    static const struct scheme scheme = {
        .provider = "hmac",
        .signature = SCHEME_WHOLE_BODY,
        .prefix = "",
        .signed_text = "",
        .key = KEY_TEXT,
        .jwt = {
            .on = true, .claim_count = 3, .claims = {{"aud", "us"}, {"app.id", "7"}, {"d", ""}}}};
    struct scheme_policy policy = {.scheme = &scheme, .tolerance = 300};
    struct verified *verified = NULL;
    struct scheme_facts facts;
    struct buf token = BUF(SIZE_MAX - 1);
    struct input in;

    input_open(&in, (const uint8_t *)"\n", 1);
    MUST(scheme_secret(&policy, (const char *)secret) == NULL);
    MUST(jwt_write(NULL, text->data, secret, sizeof(secret) - 1, &token) == ST_OK);
    if (scheme_verify(&policy, &in.request, &token, NOW, &facts, &verified) == ST_OK)
        MUST(strcmp(verified_claims(verified), text->data) == 0);
    else
        MUST(facts.detail[0] != '\0' && strchr(facts.detail, '\n') == NULL);
    verified_free(verified);
    buf_release(&token);
    secrets_release(&policy.secrets);
    input_close(&in);
}

/* Whatever its members hold, a valid event is decoded to valid JSON. */
static void read_as_event(const struct buf *text)
{
    static const struct scheme scheme = {.signature = "header:X-Token",
                                         .prefix = "",
                                         .signed_text = "",
                                         .key = KEY_TEXT,
                                         .jwt.on = true,
                                         .decode =
                                             "base64:d json:d json:app.id base64:d.0 token:aud",
                                         .type = {{.where = PLACE_GOOGLE_PLAY}}};
    struct scheme_policy policy = {.scheme = &scheme};
    struct verified *verified = NULL;
    struct event event;
    struct input in;

    if (jsonscan_check(text->data, text->len) != ST_OK)
        return;
    input_open(&in, (const uint8_t *)"\n", 1);
    MUST(scheme_trust(&policy, &in.request, text, &verified) == ST_OK);
    MUST(event_parse(verified, &event) == ST_OK || *jsontext_begin(text->data) != '{');
    MUST(event.text == NULL || jsonscan_check(event.text, event.len) == ST_OK);
    event_release(&event);
    verified_free(verified);
    input_close(&in);
}

static void read_as_chain(const struct buf *text)
{
    static const struct scheme scheme = {.signature = SCHEME_WHOLE_BODY,
                                         .prefix = "",
                                         .signed_text = "",
                                         .algorithm = ALGORITHM_ECDSA,
                                         .jwt = {.on = true, .keys = JWT_KEYS_CHAIN},
                                         .protocol = PROTOCOL_APPLE};
    const struct scheme_policy policy = {.scheme = &scheme};
    struct verified *verified;
    struct scheme_facts facts;
    struct buf token = BUF(SIZE_MAX - 1);
    struct input in;

    input_open(&in, (const uint8_t *)"\n", 1);
    MUST(jwt_write(text->data, text->data, secret, sizeof(secret) - 1, &token) == ST_OK);
    MUST(status_http(scheme_verify(&policy, &in.request, &token, NOW, &facts, &verified)) == 400);
    buf_release(&token);
    input_close(&in);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct buf text = BUF(size);

    if (size == 0)
        return 0;
    buf_add(&text, data, size);
    read_as_token(&text, ALGORITHM_HMAC);
    read_as_token(&text, ALGORITHM_RSA);
    read_as_token(&text, ALGORITHM_ECDSA);
    read_as_claims(&text);
    read_as_event(&text);
    read_as_chain(&text);
    buf_release(&text);
    return 0;
}
