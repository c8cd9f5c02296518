#include "provider/scheme.h"

#include "provider/protocol.h"

#include <stdio.h>
#include <string.h>

static const char base64_prefix[] = "whsec_";
static const char public_prefix[] = "whpk_";

static bool is_marked(const char *text, size_t len)
{
    return len > strlen(public_prefix) && strncmp(text, public_prefix, strlen(public_prefix)) == 0;
}

bool scheme_key_fits(const struct scheme *row, const struct scheme *variant, const char *text,
                     size_t len)
{
    return variant->algorithm == ALGORITHM_HMAC || row->algorithm != ALGORITHM_HMAC ||
           is_marked(text, len);
}

/* Decodes a public key from base64 or, if of 32 bytes, from hex. */
static const unsigned char *public_key(enum algorithm algorithm, const char *text, size_t text_len,
                                       unsigned char *room, size_t *len)
{
    bool hex = text_len == 64 && strspn(text, "0123456789abcdefABCDEF") >= text_len;

    if (is_marked(text, text_len)) {
        text += strlen(public_prefix);
        text_len -= strlen(public_prefix);
    }
    return decode(hex ? ENCODE_HEX_EITHER : ENCODE_BASE64, text, text_len, room, SCHEME_SECRET_MAX,
                  len) &&
                   pubkey_good(algorithm, room, *len)
               ? room
               : NULL;
}

const unsigned char *scheme_key_of(enum algorithm algorithm, enum scheme_key key, const char *text,
                                   size_t text_len, unsigned char *room, size_t *len)
{
    const size_t prefix = strlen(base64_prefix);

    if (algorithm != ALGORITHM_HMAC)
        return public_key(algorithm, text, text_len, room, len);
    if (strncmp(text, public_prefix, strlen(public_prefix)) == 0)
        return NULL; /* anybody may know a public key */
    *len = text_len;
    if (key == KEY_HEX)
        return decode(ENCODE_HEX_EITHER, text, text_len, room, SCHEME_SECRET_MAX, len) && *len > 0
                   ? room
                   : NULL;
    if (key != KEY_BASE64)
        return (const unsigned char *)text;
    if (text_len > prefix && strncmp(text, base64_prefix, prefix) == 0) {
        text += prefix;
        text_len -= prefix;
    }
    return decode(ENCODE_BASE64, text, text_len, room, SCHEME_SECRET_MAX, len) && *len > 0 ? room
                                                                                           : NULL;
}

enum scheme_key scheme_key_form(const struct scheme_policy *policy, const struct scheme *variant)
{
    return policy->key != KEY_OF_SCHEME ? policy->key : variant->key;
}

bool scheme_is_hmac_key(enum scheme_key form, const char *text, size_t len)
{
    unsigned char room[SCHEME_SECRET_MAX];
    size_t key_len;
    bool is_key = scheme_key_of(ALGORITHM_HMAC, form, text, len, room, &key_len) != NULL;

    explicit_bzero(room, sizeof(room));
    return is_key;
}

/* Returns whether an API key was copied instead of the signing secret. */
static bool is_api_key(const char *secret)
{
    return strncmp(secret, "sk_", 3) == 0 || strncmp(secret, "rk_", 3) == 0 ||
           strncmp(secret, "pk_", 3) == 0;
}

/* Returns whether whsec_ follows the = or : of a .env, INI or YAML line. */
static bool has_name_before_prefix(const char *secret)
{
    const char *prefix = strstr(secret, base64_prefix), *at = prefix;

    if (at == NULL)
        return false;
    while (at > secret && strchr(" \"'", at[-1]) != NULL)
        at--;
    return at > secret && (at[-1] == '=' || (at[-1] == ':' && at < prefix)); /* not USER:PASSWORD */
}

/* Returns NULL, or what is wrong with a secret's characters. Only a secret that the user chose, not
 * one that begins with whsec_, may contain spaces. */
static const char *check_text(const char *secret, size_t len)
{
    bool generated = strncmp(secret, base64_prefix, strlen(base64_prefix)) == 0;

    if (len == 0)
        return "is empty";
    if (len > SCHEME_SECRET_MAX)
        return "is longer than 4096 bytes";
    if (secret[0] == '"' || secret[0] == '\'' || secret[len - 1] == '"' || secret[len - 1] == '\'')
        return "is enclosed in quotes: remove them";
    if (generated && strstr(secret + 1, base64_prefix) != NULL && strcspn(secret, " \r\n") >= len)
        return "contains whsec_ twice: paste one secret, once";
    if (has_name_before_prefix(secret))
        return "is a whole NAME=value line: give only the value";
    if (strncmp(secret, "v1,", 3) == 0 || strncmp(secret, "v0,", 3) == 0)
        return "begins with a signature prefix (v1,): remove the prefix";
    if (len > 3 && strncmp(secret + len - 3, "...", 3) == 0)
        return "is truncated (ends in ...): copy the full value from the provider";
    for (size_t i = 0; i < len; i++) {
        unsigned char c = (unsigned char)secret[i];

        if (c < ' ' || c == 0x7f || (c == ' ' && (generated || i == 0)))
            return "contains a space or line break: give one secret per line";
        if (c > 0x7f)
            return "contains an invalid character: check for a byte order mark or no-break space";
    }
    return NULL;
}

/* For a secret in the URL's path, rejects characters that a web server may alter. */
static const char *check_path(const struct scheme_policy *policy, const char *secret, size_t len)
{
    static const char plain[] =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-._~";

    return policy->scheme->signature == NULL || strcmp(policy->scheme->signature, "path") != 0 ||
                   strspn(secret, plain) >= len
               ? NULL
               : "is part of the URL path: use only letters, digits, -, ., _ and ~";
}

/* Returns whether a text is a public key for one of the provider's variants. */
static bool is_public(const struct scheme *scheme, const char *secret, size_t len)
{
    unsigned char room[SCHEME_SECRET_MAX];
    size_t made;

    for (; scheme != NULL; scheme = scheme->next_variant) {
        if (scheme->algorithm != ALGORITHM_HMAC &&
            scheme_key_of(scheme->algorithm, KEY_OF_SCHEME, secret, len, room, &made) != NULL)
            return true;
    }
    return false;
}

/* Checks the secret of an endpoint whose JWT is signed with a private key. */
static const char *check_jwt_secret(const struct scheme *scheme, const char *secret, size_t len)
{
    const char *colon = memchr(secret, ':', len);
    unsigned char room[SCHEME_SECRET_MAX];

    if (scheme->jwt.keys == JWT_KEYS_PLAID)
        return colon != NULL && colon > secret && colon < secret + len - 1
                   ? NULL
                   : "must be CLIENT_ID:SECRET, from the Keys page of Plaid's dashboard";
    if (scheme->jwt.keys != JWT_KEYS_SECRET ||
        (public_key(scheme->algorithm, secret, len, room, &len) != NULL &&
         pubkey_fits_jwt(scheme->algorithm, room, len)))
        return NULL;
    return scheme->algorithm == ALGORITHM_RSA
               ? "is not an RSA public key of 2048 to 8192 bits: copy the full key in PEM"
               : "is not a public key on the curve P-256: copy the full key in PEM";
}

/* Rejects a secret that is not a valid key for any variant of the provider's scheme. */
static const char *check_key(const struct scheme_policy *policy, const char *secret, size_t len)
{
    enum scheme_key key = scheme_key_form(policy, policy->scheme);
    bool encoded = strncmp(secret, base64_prefix, strlen(base64_prefix)) == 0;
    unsigned char room[SCHEME_SECRET_MAX];
    const unsigned char *made;
    size_t made_len;

    if (policy->scheme->protocol == PROTOCOL_SNS)
        return sns_check_topic(secret, len);
    if (policy->scheme->jwt.on && policy->scheme->algorithm != ALGORITHM_HMAC)
        return check_jwt_secret(policy->scheme, secret, len);
    if (policy->scheme->certificate != NULL)
        return NULL; /* the certificate has the key */
    if (policy->scheme->algorithm != ALGORITHM_HMAC ||
        strncmp(secret, public_prefix, strlen(public_prefix)) == 0)
        return is_public(policy->scheme, secret, len)
                   ? NULL
                   : "is not a public key for the provider's algorithm: copy the full key, with "
                     "or without its BEGIN PUBLIC KEY line";
    if (key == KEY_EITHER)
        return NULL;
    /* GitLab's secret tokens are plain text, the signing tokens are base64 */
    if (key == KEY_TEXT && !(encoded && policy->scheme->next_variant != NULL &&
                             policy->scheme->next_variant->key == KEY_BASE64))
        return NULL;
    made = scheme_key_of(ALGORITHM_HMAC, key == KEY_HEX ? KEY_HEX : KEY_BASE64, secret, len, room,
                         &made_len);
    explicit_bzero(room, sizeof(room));
    if (made != NULL && made_len != PUBKEY_PLAIN_LEN && is_public(policy->scheme, secret, len))
        return "is a public key, not a shared secret: prefix it with whpk_";
    return made != NULL ? NULL
           : key == KEY_HEX
               ? "is not valid hex: copy the full value from the provider"
               : "is not valid base64: copy the full value from the provider (or set key = text)";
}

/* Converts a public key in PEM to the form whpk_BASE64, dropping the BEGIN and END lines and all
 * line breaks, which an environment variable may spell as a backslash and n. Any other text is
 * copied unchanged. */
static void unwrap(const char *secret, char plain[SCHEME_SECRET_MAX + 2])
{
    const char *begin = strstr(secret, "-----BEGIN "), *end;
    size_t len = strlen(public_prefix);

    begin = begin == NULL ? NULL : strstr(begin + strlen("-----BEGIN "), "-----");
    if (begin == NULL) {
        snprintf(plain, SCHEME_SECRET_MAX + 2, "%s", secret);
        return;
    }
    memcpy(plain, public_prefix, len);
    begin += strlen("-----");
    end = strstr(begin, "-----END ");
    for (; *begin != '\0' && begin != end && len < SCHEME_SECRET_MAX; begin++) {
        if (strncmp(begin, "\\n", 2) == 0)
            begin++;
        else if (strchr(" \t\r\n", *begin) == NULL)
            plain[len++] = *begin;
    }
    plain[len] = '\0';
}

const char scheme_starved[] = "cannot be stored: out of memory";

static const char *keep_secret(struct scheme_policy *policy, const char *secret)
{
    size_t len = strlen(secret);
    const char *wrong;
    enum status kept;

    while (len > 0 && strchr(" \t\r\n", secret[len - 1]) != NULL)
        len--;
    wrong = policy->scheme->jwt.on && secret[0] == '{' && strstr(secret, "\"kty\"") != NULL
                ? "is a JWK: save it in a file, and write public_keys = file:PATH instead"
                : check_text(secret, len);
    if (wrong == NULL && strcmp(policy->scheme->provider, "stripe") == 0 && is_api_key(secret))
        wrong = "is an API key: the endpoint's signing secret begins with whsec_";
    if (wrong == NULL)
        wrong = check_path(policy, secret, len);
    if (wrong == NULL)
        wrong = check_key(policy, secret, len);
    if (wrong != NULL)
        return wrong;
    kept = secrets_add(&policy->secrets, secret, len);
    return kept == ST_OK      ? NULL
           : kept == ST_NOMEM ? scheme_starved
                              : "exceeds the limit of eight secrets";
}

const char *scheme_secret(struct scheme_policy *policy, const char *secret)
{
    char plain[SCHEME_SECRET_MAX + 2];
    const char *wrong;

    unwrap(secret, plain);
    wrong = keep_secret(policy, plain);
    explicit_bzero(plain, sizeof(plain));
    return wrong;
}
