#include "jwt_scheme.h"

#include "key_fetch.h"
#include "provider/keyset.h"

#include <string.h>
#include <strings.h>

#define BLANKS " \t\r\n"

static enum status try_secret(const struct jwt *jwt, enum scheme_key form, const char *secret)
{
    unsigned char room[SCHEME_SECRET_MAX];
    size_t len;
    const unsigned char *key =
        scheme_key_of(jwt->algorithm, form, secret, strlen(secret), room, &len);
    enum status status = key == NULL ? ST_SIG_FORGED : jwt_verify(jwt, key, len);

    explicit_bzero(room, sizeof(room));
    return status;
}

static enum status try_secrets(const struct jwt_request *r, const struct jwt *jwt)
{
    const struct secrets *secrets = &r->policy->secrets;
    enum scheme_key form = scheme_key_form(r->policy, r->policy->scheme);
    enum status status = ST_SIG_FORGED;

    for (int i = 0; i < secrets->count && status == ST_SIG_FORGED; i++) {
        status = try_secret(jwt, form, secrets->of[i].text);
        if (status == ST_SIG_FORGED && form == KEY_EITHER)
            status = try_secret(jwt, KEY_BASE64, secrets->of[i].text);
        if (status == ST_OK)
            r->facts->secret = i + 1;
    }
    return status;
}

/* Checks a token's signature with the keys from the scheme's source. A further source is a value of
 * enum jwt_keys and a case in this function. */
static enum status check_signature(const struct jwt_request *r, const struct jwt *jwt)
{
    bool listed;

    switch (r->policy->scheme->jwt.keys) {
    case JWT_KEYS_SECRET:
        return try_secrets(r, jwt);
    case JWT_KEYS_FILE:
        return r->policy->public_keys == NULL ? ST_INTERNAL
                                              : keyset_verify(r->policy->public_keys, jwt, &listed);
    case JWT_KEYS_CHAIN:
        return jwt_chain_verify(r, jwt);
    case JWT_KEYS_URL:
    case JWT_KEYS_PLAID:
        return key_fetch_verify(r, jwt);
    }
    return ST_INTERNAL;
}

/* Returns the token in a text: without the scheme's prefix or Bearer, and surrounding blanks. */
static struct digest_part bare_token(const struct scheme *scheme, const char *text, size_t len)
{
    const char *end = text + len, *prefix = scheme->prefix[0] != '\0' ? scheme->prefix : "Bearer ";

    text += strspn(text, BLANKS);
    if (strncasecmp(text, prefix, strlen(prefix)) == 0)
        text += strlen(prefix);
    text += strspn(text, BLANKS);
    while (end > text && end[-1] != '\0' && strchr(BLANKS, end[-1]) != NULL)
        end--;
    return (struct digest_part){text, (size_t)(end - text)};
}

/* Finds the token. found: receives a copy, unless the token is the whole body. */
static enum status find_token(const struct jwt_request *r, const struct place_body *places,
                              struct buf *found, struct digest_part *token)
{
    const struct scheme *scheme = r->policy->scheme;
    bool whole = r->nested || strcmp(scheme->signature, SCHEME_WHOLE_BODY) == 0;
    const struct buf *text = whole ? r->body : found;

    *found = SECRET_BUF(scheme_reads_body(scheme) ? r->body->len : JWT_PLACE_MAX);
    if (!whole && place_read(scheme->signature, r->http, places, NUMBERS_NONE, found) != FIELD_OK)
        return ST_SIG_MISSING;
    if (buf_failed(found))
        return jwt_fail(r, buf_status(found, ST_SIG_MALFORMED), "the token is too long");
    if (text->len == 0)
        return ST_SIG_MISSING;
    *token = bare_token(scheme, text->data, text->len);
    return ST_OK;
}

enum status jwt_scheme_open(const struct jwt_request *r, const struct place_body *places,
                            struct buf *text, struct jwt *jwt)
{
    struct digest_part token = {"", 0};
    SCOPED(buf) found = {0};
    enum status status;
    const char *why;

    *jwt = (struct jwt){0};
    *text = (struct buf){0};
    TRY(find_token(r, places, &found, &token));
    *text = SECRET_BUF(token.len);
    buf_add(text, token.data, token.len);
    TRY(buf_status(text, ST_NOMEM));
    status = jwt_parse(text->data, text->len, r->policy->scheme->algorithm, jwt, &why);
    return status == ST_OK || status == ST_NOMEM ? status : jwt_fail(r, status, "%s", why);
}

/* Identifies a token for single_use. One that does not cover the body is exempt, because providers
 * send it with many events. */
static enum status digest_token(const struct jwt_request *r, const struct jwt *jwt)
{
    if (!r->policy->single_use || !scheme_signs(r->policy->scheme, "{body}"))
        return ST_OK;
    r->facts->digest_len = digest_len(DIGEST_SHA256);
    return digest_plain(DIGEST_SHA256, jwt->signed_text.data, jwt->signed_text.len,
                        r->facts->digest);
}

enum status jwt_scheme_verify(const struct jwt_request *r, const struct place_body *places,
                              struct buf *claims)
{
    SCOPED(buf) found = {0};
    SCOPED(jwt) jwt = {0};

    TRY(jwt_scheme_open(r, places, &found, &jwt));
    TRY(check_signature(r, &jwt));
    TRY(jwt_claims_check(r, &jwt));
    TRY(digest_token(r, &jwt));
    *claims = jwt.claims;
    jwt.claims = (struct buf){0};
    return ST_OK;
}
