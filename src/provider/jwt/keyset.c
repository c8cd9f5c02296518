#include "provider/keyset.h"

#include "common/clock.h"
#include "common/encode.h"
#include "common/jsonpath.h"
#include "common/jsonscan.h"
#include "common/jsontext.h"

#include <stdlib.h>
#include <string.h>

enum { DER_MAX = 8192, MEMBER_MAX = 2048 };

/* A search for a key that verifies a token or, without a token, for any usable key. */
struct search {
    enum algorithm algorithm;
    const struct jwt *jwt;
    enum status status; /* ST_SIG_FORGED while the search goes on */
    bool listed;
};

static void try_key(struct search *s, const struct buf *der)
{
    const unsigned char *key = (const unsigned char *)der->data;

    if (der->starved)
        s->status = ST_NOMEM;
    else if (der->len == 0 || buf_failed(der))
        return;
    else if (s->jwt != NULL)
        s->status = jwt_verify(s->jwt, key, der->len);
    else if (pubkey_fits_jwt(s->algorithm, key, der->len))
        s->status = ST_OK;
}

/* Returns whether a JSON value is that string. */
static bool is_string(struct search *s, const char *value, const char *wanted)
{
    struct buf text;
    bool same;

    if (value == NULL || *value != '"')
        return false;
    buf_init(&text, MEMBER_MAX);
    jsonpath_string(value, &text);
    same = !buf_failed(&text) && text.len > 0 && strcmp(text.data, wanted) == 0;
    if (text.starved)
        s->status = ST_NOMEM;
    buf_release(&text);
    return same;
}

/* Returns whether a JWK's member is absent, or is that string. */
static bool allows(struct search *s, const char *jwk, const char *name, const char *wanted)
{
    const char *value = jsonpath_find(jwk, name);

    return value == NULL || is_string(s, value, wanted);
}

static bool may_verify(struct search *s, const char *jwk)
{
    const char *operations = jsonpath_find(jwk, "key_ops"), *at;
    const char *expired = jsonpath_find(jwk, "expired_at");

    if (!allows(s, jwk, "use", "sig") || !allows(s, jwk, "alg", jwt_algorithm_name(s->algorithm)) ||
        (expired != NULL && strtoll(expired, NULL, 10) <= clock_wall()))
        return false;
    at = operations != NULL && *operations == '[' ? jsonpath_first(operations) : NULL;
    while (at != NULL && !is_string(s, at, "verify"))
        at = jsonpath_next(at);
    return operations == NULL || at != NULL;
}

/* Decodes a member in base64url into a new buffer. Some providers pad it, contrary to the RFC. */
static bool read_number(const char *jwk, const char *name, struct buf *out)
{
    const char *value = jsonpath_find(jwk, name);
    struct buf text;
    bool read;

    buf_init(out, MEMBER_MAX);
    if (value == NULL || *value != '"')
        return false;
    buf_init(&text, MEMBER_MAX);
    jsonpath_string(value, &text);
    while (text.len > 0 && text.data[text.len - 1] == '=')
        text.len--;
    read = !buf_failed(&text) && text.len > 0 && decode_base64url(text.data, text.len, out);
    if (text.starved)
        buf_starve(out);
    buf_release(&text);
    return read;
}

static void convert_jwk(struct search *s, const char *jwk, struct buf *der)
{
    bool rsa = s->algorithm == ALGORITHM_RSA;
    struct buf a = {0}, b = {0};

    if (is_string(s, jsonpath_find(jwk, "kty"), rsa ? "RSA" : "EC") &&
        (rsa || is_string(s, jsonpath_find(jwk, "crv"), "P-256")) &&
        read_number(jwk, rsa ? "n" : "x", &a) && read_number(jwk, rsa ? "e" : "y", &b))
        pubkey_from_numbers(s->algorithm, &a, &b, der);
    if (a.starved || b.starved)
        buf_starve(der);
    buf_release(&a);
    buf_release(&b);
}

static void try_jwk(struct search *s, const char *jwk)
{
    const char *id = s->jwt == NULL ? NULL : s->jwt->key_id.data;
    struct buf der;

    if (*jwk != '{' || (id != NULL && !allows(s, jwk, "kid", id)))
        return;
    s->listed |= id != NULL && jsonpath_find(jwk, "kid") != NULL;
    buf_init(&der, DER_MAX);
    if (may_verify(s, jwk))
        convert_jwk(s, jwk, &der);
    try_key(s, &der);
    buf_release(&der);
}

static void search_json(struct search *s, const char *json)
{
    const char *keys = jsonpath_find(json, "keys");
    const char *jwk = keys != NULL && *keys == '[' ? jsonpath_first(keys) : NULL;

    if (keys == NULL)
        try_jwk(s, json);
    for (int n = 0; jwk != NULL && n < KEYSET_KEYS_MAX && s->status == ST_SIG_FORGED; n++) {
        try_jwk(s, jwk);
        jwk = jsonpath_next(jwk);
    }
}

/* Decodes the base64 of a PEM block, up to its END line. */
static void decode_block(const char *at, struct buf *der)
{
    unsigned char *bytes = (unsigned char *)buf_space(der, DER_MAX);
    char text[DER_MAX];
    size_t len = 0;

    for (; *at != '\0' && *at != '-' && len < sizeof(text); at++) {
        if (strchr(" \t\r\n", *at) == NULL)
            text[len++] = *at;
    }
    if (bytes != NULL && decode(ENCODE_BASE64, text, len, bytes, DER_MAX, &len))
        buf_grew(der, len);
}

static void search_pem(struct search *s, const char *at)
{
    for (int n = 0; n < KEYSET_KEYS_MAX && s->status == ST_SIG_FORGED; n++) {
        struct buf der;

        at = strstr(at, "-----BEGIN ");
        at = at == NULL ? NULL : strstr(at + strlen("-----BEGIN "), "-----");
        if (at == NULL)
            return;
        buf_init(&der, DER_MAX);
        decode_block(at + strlen("-----"), &der);
        try_key(s, &der);
        buf_release(&der);
    }
}

static void search(struct search *s, const char *text)
{
    if (s->algorithm != ALGORITHM_RSA && s->algorithm != ALGORITHM_ECDSA)
        return;
    if (*jsontext_begin(text) != '{')
        search_pem(s, text);
    else if (jsonscan_check(text, strlen(text)) == ST_OK)
        search_json(s, jsontext_begin(text));
}

bool keyset_has_key(const char *text, enum algorithm algorithm)
{
    struct search s = {.algorithm = algorithm, .status = ST_SIG_FORGED};

    search(&s, text);
    return s.status == ST_OK;
}

enum status keyset_verify(const char *text, const struct jwt *jwt, bool *listed)
{
    struct search s = {.algorithm = jwt->algorithm, .jwt = jwt, .status = ST_SIG_FORGED};

    search(&s, text);
    *listed = s.listed;
    return s.status;
}
