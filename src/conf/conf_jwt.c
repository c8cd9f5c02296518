/* The keys for a provider whose signature is a JWT: algorithm, claim and public_keys. */
#include "common/path.h"
#include "common/text.h"
#include "conf_keys.h"

#include <string.h>
#include <strings.h>

enum { CLAIM_VALUE_MAX = 400, LIFETIME_MIN = 600, SOURCE_MAX = 1024 };

/* Adds "NAME" or "NAME VALUE". */
static const char *set_claim(struct conf_target *t, const char *line)
{
    struct scheme_jwt *jwt = &t->endpoint->own.jwt;
    size_t len = strcspn(line, " \t");
    const char *value = line + len + strspn(line + len, " \t"), *wrong;
    struct scheme_claim claim;
    char name[PATH_LEN_MAX + 1];
    long seconds;

    if (len == 0 || strlen(value) > CLAIM_VALUE_MAX || memchr(line, '=', len) != NULL ||
        line[len - 1] == ':' || *value == '=' || conf_quote_len(value) > 0)
        return "must be a name, a space and a value without quotes, such as aud https://example.com";
    if (strchr(value, '{') != NULL &&
        !text_has_word(CLAIM_SECRET " " CLAIM_URL " " CLAIM_SHA256 " " CLAIM_COMPACT, value))
        return "has an unknown placeholder: the whole value may be " CLAIM_SECRET ", " CLAIM_URL
               ", " CLAIM_SHA256 " or " CLAIM_COMPACT;
    snprintf(name, sizeof(name), "%.*s", (int)len, line);
    if (text_has_word("nbf iat", name) && *value != '\0')
        return "takes no value for nbf and iat: set tolerance instead";
    if (strcmp(name, "exp") == 0 && *value != '\0' &&
        !conf_number(value, LIFETIME_MIN, INT32_MAX, false, &seconds))
        return "exp takes the longest lifetime in seconds, at least 600, such as exp 86400";
    if (jwt->claim_count == SCHEME_CLAIMS)
        return "is given too often: the limit is 16";
    wrong = conf_set_text(t, &claim.name, name);
    if (wrong == NULL && (wrong = conf_set_text(t, &claim.value, value)) == NULL)
        jwt->claims[jwt->claim_count++] = claim;
    return wrong;
}

const char *conf_add_preset_claim(struct conf_target *t, const char *line, int own_count)
{
    const struct scheme_claim *own = t->endpoint->own.jwt.claims;
    size_t len = strcspn(line, " ");

    for (int i = 0; i < own_count; i++) {
        if (strlen(own[i].name) == len && strncmp(own[i].name, line, len) == 0 &&
            (own[i].value[0] != '\0' || line[len] == '\0'))
            return NULL;
    }
    return set_claim(t, line);
}

static void show_claims(const struct conf_target *t, struct buf *out)
{
    const struct scheme_jwt *jwt = &t->endpoint->own.jwt;

    for (int i = 0; i < jwt->claim_count; i++)
        buf_format(out, "%s%s%s%s", i > 0 ? "\nclaim = " : "", jwt->claims[i].name,
                   jwt->claims[i].value[0] != '\0' ? " " : "", jwt->claims[i].value);
}

static const char *set_public_keys(struct conf_target *t, const char *value)
{
    struct scheme_jwt *jwt = &t->endpoint->own.jwt;

    if (conf_is_url(value))
        jwt->keys = JWT_KEYS_URL;
    else if (conf_file_of(value) != NULL)
        jwt->keys = JWT_KEYS_FILE;
    else if (strcasecmp(value, "x5c") == 0)
        jwt->keys = JWT_KEYS_CHAIN;
    else if (strcasecmp(value, "plaid") == 0)
        jwt->keys = JWT_KEYS_PLAID;
    else
        return "must be the https:// URL of a JWKS, file:PATH, or x5c";
    if (strlen(value) > SOURCE_MAX)
        return "is longer than 1024 bytes";
    if (strstr(value, CONF_TENANT_PART) != NULL)
        return "is the same for all tenants: remove {tenant}, or use secret for a tenant's key";
    return conf_set_text(t, &jwt->source, value);
}

/* A preset's URL is public. */
static void show_public_keys(const struct conf_target *t, struct buf *out)
{
    const char *source = t->endpoint->own.jwt.source;
    const struct preset *preset = t->endpoint->preset;

    if (source == NULL)
        return;
    if (preset != NULL && strstr(preset->keys, source) != NULL)
        buf_text(out, source);
    else
        conf_show_masked(t, source, out);
}

static const char *check_packages(const char *value)
{
    static const char allowed[] =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._ ";

    return value[0] != '\0' && value[strspn(value, allowed)] == '\0'
               ? NULL
               : "must be a name such as com.example.app, or several separated by spaces";
}

const struct conf_key conf_jwt_keys[] = {
    {CONF_ENDPOINT, "claim", .of = OF_HMAC, .repeats = true, .set = set_claim, .show = show_claims,
     .help = "a claim that the JWT must have, and its value, such as aud https://example.com"},
    {CONF_ENDPOINT, "public_keys", .of = OF_HMAC, .set = set_public_keys, .show = show_public_keys,
     .help = "the keys that sign the JWT: a JWKS URL, file:PATH, or x5c"},
    {CONF_ENDPOINT, "package_name", CONF_TEXT, IN_ENDPOINT(own.packages), .of = OF_HMAC,
     .check = check_packages, .help = "the apps whose Google Play notifications are accepted"},
};
CONF_KEYS_COUNTED(conf_jwt_keys, CONF_JWT_KEYS);
