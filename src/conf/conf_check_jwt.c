/* Validates an endpoint whose signature is a JWT, and reads its file of public keys. */
#include "common/text.h"
#include "conf_keys.h"
#include "provider/decoding.h"
#include "provider/jwt.h"

#include <string.h>
#include <strings.h>

static const char *const jwt_keys[] = {
    "sender",           "form",         "each",         "algorithm",
    "header",           "signature",    "prefix",       "claim",
    "public_keys",      "id",           "type",         "challenge",
    "challenge_answer", "verify_token", "previous_id",  "challenge_type",
    "decode",           "certificate",  "package_name", NULL};

/* Rejects the keys of other kinds of signature. */
static void check_foreign_keys(struct conf_reader *r, const struct conf_endpoint *e)
{
    const struct conf_key *key;

    for (size_t n = 0; (key = conf_key_at(n)) != NULL; n++) {
        if (key->of == OF_HMAC && e->lines[n] > 0 && !scheme_takes(&e->own, key->name))
            conf_error(r, e->lines[n], "%s does not apply to a JWT (algorithm = %s): remove it",
                       key->name, jwt_algorithm_name(e->own.algorithm));
    }
}

/* Returns whether a claim can tell this endpoint's tokens from those for the provider's other
 * customers. The issuer, a time, a flag and a digest cannot. */
static bool names_recipient(const struct scheme_jwt *jwt)
{
    for (const struct scheme_claim *c = jwt->claims; c < jwt->claims + jwt->claim_count; c++) {
        if (c->value[0] != '\0' && !text_has_word("iss exp", c->name) &&
            !scheme_claim_is_digest(c) && !text_has_word("true false", c->value))
            return true;
    }
    return false;
}

/* Returns whether the keys may also sign tokens for the provider's other customers. Plaid's do, but
 * its tokens name no recipient. */
static bool shares_keys(const struct scheme_jwt *jwt)
{
    return jwt->keys != JWT_KEYS_SECRET && jwt->keys != JWT_KEYS_FILE &&
           jwt->keys != JWT_KEYS_PLAID;
}

static void check_key_source(struct conf_reader *r, const struct conf_endpoint *e)
{
    const struct scheme_jwt *jwt = &e->own.jwt;

    if (jwt->keys != JWT_KEYS_SECRET && e->own.algorithm == ALGORITHM_HMAC)
        conf_error(r, conf_line_of(e, "public_keys"),
                   "public_keys needs algorithm = RS256 or ES256: HS256 uses the secret");
    if (shares_keys(jwt) && !names_recipient(jwt))
        conf_error(r, e->line,
                   "endpoint \"%s\" would accept tokens that the provider signed for anybody: add "
                   "claim = aud AUDIENCE, or another claim that names your app or service account",
                   e->name);
    if (jwt->keys == JWT_KEYS_URL && strncasecmp(jwt->source, "https://", 8) != 0)
        conf_note(r, conf_line_of(e, "public_keys"),
                  "public_keys is not an https:// URL: anybody on the network path can replace "
                  "the keys");
}

/* With x5c, the key "certificate" names the root. Apple's is built in. */
static void check_root(struct conf_reader *r, const struct conf_endpoint *e)
{
    bool chained = e->own.jwt.keys == JWT_KEYS_CHAIN;

    if (chained && !conf_given(e, "certificate") && e->own.protocol != PROTOCOL_APPLE)
        conf_error(r, conf_line_of(e, "public_keys"),
                   "public_keys = x5c needs a trusted root: add certificate = file:/PATH with the "
                   "sender's root certificate");
    if (!chained && conf_given(e, "certificate"))
        conf_error(r, conf_line_of(e, "certificate"),
                   "certificate is the root for public_keys = x5c: add that key or, for the "
                   "signer's own certificate, write public_keys = file:PATH instead");
}

/* Returns whether the key "decode" has a rule for a nested token. */
static bool decodes_tokens(const char *rules)
{
    for (const char *at = rules; at != NULL && (at = strstr(at, DECODING_TOKEN)) != NULL; at++) {
        if (at == rules || at[-1] == ' ' || at[-1] == '\t')
            return true;
    }
    return false;
}

/* The secret is a key, Plaid's credentials or the value of a claim, and never two of these. */
static void check_secret(struct conf_reader *r, const struct conf_endpoint *e)
{
    const struct scheme_jwt *jwt = &e->own.jwt;

    if (scheme_signs(&e->own, CLAIM_SECRET) &&
        (jwt->keys == JWT_KEYS_SECRET || jwt->keys == JWT_KEYS_PLAID))
        conf_error(r, conf_line_of(e, "claim"),
                   "claim cannot be " CLAIM_SECRET " here, because the secret provides the key: "
                   "write the value itself");
    if (e->has_tenants && !scheme_needs_secret(&e->own))
        conf_error(r, e->line,
                   "endpoint \"%s\" would accept a token for any tenant: add claim = aud "
                   "{secret}, and write each tenant's audience in its secret file",
                   e->name);
    if (e->written.count > 0 && !scheme_needs_secret(&e->own))
        conf_error(r, e->written.of[0].line,
                   "secret is not used, because the keys come from public_keys and no claim is "
                   "{secret}: remove it");
}

void conf_check_jwt(struct conf_reader *r, struct conf_endpoint *e)
{
    struct scheme *own = &e->own;

    conf_check_app_store(r, e);
    if (!own->jwt.on) {
        if (decodes_tokens(own->decode))
            conf_error(r, conf_line_of(e, "decode"),
                       "decode verifies a token with the endpoint's keys, so it needs algorithm = "
                       "HS256, RS256 or ES256");
        if (conf_given(e, "claim") || conf_given(e, "public_keys") ||
            (own->signature != NULL && strcmp(own->signature, SCHEME_WHOLE_BODY) == 0))
            conf_error(r, e->line,
                       "endpoint \"%s\": claim, public_keys and signature = body apply only to a "
                       "JWT: add algorithm = HS256, RS256 or ES256",
                       e->name);
        return;
    }
    own->keys = jwt_keys;
    own->signed_text = "";
    check_foreign_keys(r, e);
    check_key_source(r, e);
    check_root(r, e);
    check_secret(r, e);
}
