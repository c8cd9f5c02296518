#include "provider/credential.h"

#include "provider/event/place.h"

#include <string.h>
#include <strings.h>

/* How a request proves its sender. */
enum proof {
    PROOF_ANY,           /* unknown; in the table of hints, every proof */
    PROOF_HMAC,          /* a signature by a shared secret, in a header */
    PROOF_HMAC_FIELD,    /* the same, in the body or the query */
    PROOF_PUBLIC_KEY,    /* a signature by the provider's private key */
    PROOF_PAYPAL,        /* the same, with a certificate, over the webhook's id */
    PROOF_SNS,           /* the same, in the body, over the topic */
    PROOF_JWT_SECRET,    /* a JWT that a shared secret signs */
    PROOF_JWT_KEY,       /* a JWT for the public key in "secret" */
    PROOF_JWT_PUBLISHED, /* a JWT for keys from elsewhere; "secret" may hold a claim's value */
    PROOF_JWT_PLAID,     /* the same, with keys that "secret" gives access to */
    PROOF_PASSWORD,      /* HTTP Basic authentication */
    PROOF_AUTHORIZATION, /* the secret itself, in the header Authorization */
    PROOF_HEADER,        /* the secret itself, in another header */
    PROOF_URL,           /* the secret itself, in the path or the query */
    PROOF_BODY           /* the secret itself, in the body */
};

static enum proof proof_by_secret(const struct scheme *scheme)
{
    const char *header = scheme_header(scheme);

    if (header == NULL)
        return place_of(scheme->signature, "body:") != NULL ? PROOF_BODY : PROOF_URL;
    if (strcasecmp(header, "Authorization") != 0)
        return PROOF_HEADER;
    return strcasecmp(scheme->prefix, "Basic") == 0 ? PROOF_PASSWORD : PROOF_AUTHORIZATION;
}

static enum proof proof_by_jwt(const struct scheme *scheme)
{
    if (scheme->jwt.keys != JWT_KEYS_SECRET)
        return scheme->jwt.keys == JWT_KEYS_PLAID ? PROOF_JWT_PLAID : PROOF_JWT_PUBLISHED;
    return scheme->algorithm == ALGORITHM_HMAC ? PROOF_JWT_SECRET : PROOF_JWT_KEY;
}

static enum proof proof_of(const struct scheme *scheme)
{
    if (scheme == NULL)
        return PROOF_ANY;
    if (scheme->jwt.on)
        return proof_by_jwt(scheme);
    if (scheme->certificate != NULL)
        return scheme->protocol == PROTOCOL_SNS ? PROOF_SNS : PROOF_PAYPAL;
    if (scheme_sends_secret(scheme))
        return proof_by_secret(scheme);
    if (scheme->algorithm != ALGORITHM_HMAC)
        return PROOF_PUBLIC_KEY;
    return scheme_header(scheme) != NULL ? PROOF_HMAC : PROOF_HMAC_FIELD;
}

const char *credential_name(const struct scheme *scheme)
{
    static const char *const names[] = {
        [PROOF_ANY] = "secret",
        [PROOF_HMAC] = "signing secret",
        [PROOF_HMAC_FIELD] = "signing secret",
        [PROOF_PUBLIC_KEY] = "public key",
        [PROOF_PAYPAL] = "Webhook ID",
        [PROOF_SNS] = "topic ARN",
        [PROOF_JWT_SECRET] = "signing secret",
        [PROOF_JWT_KEY] = "public key",
        [PROOF_JWT_PUBLISHED] = "app or account name",
        [PROOF_JWT_PLAID] = "API credential",
        [PROOF_PASSWORD] = "USER:PASSWORD pair",
        [PROOF_AUTHORIZATION] = "token",
        [PROOF_HEADER] = "token",
        [PROOF_URL] = "token",
        [PROOF_BODY] = "token",
    };

    return names[proof_of(scheme)];
}

bool credential_is_public(const struct scheme *scheme)
{
    return proof_of(scheme) == PROOF_PUBLIC_KEY || proof_of(scheme) == PROOF_JWT_KEY;
}

/* Sets of proofs. */
#define BY(proof) (1U << PROOF_##proof)
#define ANY_JWT   (BY(JWT_SECRET) | BY(JWT_KEY) | BY(JWT_PUBLISHED) | BY(JWT_PLAID))
#define ANY_TOKEN (BY(AUTHORIZATION) | BY(HEADER) | BY(URL) | BY(BODY))
#define ANY_PROOF 0xffffU
/* The same proofs, but only where they cover the endpoint's url. */
#define WITH_URL(proofs) ((proofs) << 16)

#define RAW_DELIVERY "turn off raw message delivery for the subscription"
#define CHECK_URL    "check that url is exactly the URL that the provider calls"
#define PASS_HEADER  "let the web server pass the header (Apache: CGIPassAuth On)"
#define PADDLE_CLASSIC                                                                             \
    "let proxies pass Paddle-Signature; Paddle Classic sends none, and needs an endpoint with a token in its URL"

/* The first row that fits is used. A NULL problem stands for the status's own text. Together, the
 * two texts must fit into the hint of a struct rejection. */
static const struct {
    enum status reason;
    unsigned proofs;
    struct credential_hint hint;
} hints[] = {
    {ST_SIG_FORGED,
     WITH_URL(BY(HMAC) | BY(HMAC_FIELD)),
     {NULL, CHECK_URL ", and that the secret matches the provider's for this endpoint"}},
    {ST_SIG_FORGED,
     WITH_URL(BY(PUBLIC_KEY)),
     {NULL, CHECK_URL ", and that the endpoint has the provider's current public key"}},
    {ST_SIG_CLAIM,
     WITH_URL(ANY_JWT),
     {NULL,
      "check that url is the audience that the provider signs for, and that the endpoint names its app or account"}},

    {ST_BODY_SHORT,
     ANY_PROOF,
     {NULL,
      "if this recurs, the web server or PHP drops bodies: see \"The body is truncated\" in the troubleshooting guide"}},
    {ST_BODY_UNDELIMITED,
     ANY_PROOF,
     {NULL, "let the sender send Content-Length, or sign the body"}},
    {ST_SIG_MISSING,
     BY(HMAC),
     {NULL, "set the secret at the provider, and let proxies pass its signature header"}},
    {ST_SIG_MISSING,
     BY(HMAC_FIELD),
     {"the request has no signature",
      "set the secret at the provider, and keep its default payload format"}},
    {ST_SIG_MISSING,
     BY(PUBLIC_KEY),
     {"the request has no signature",
      "enable signing at the provider, and let proxies pass the request unchanged"}},
    {ST_SIG_MISSING,
     BY(PAYPAL),
     {NULL,
      "register the URL as a webhook, not for IPN, and let proxies pass the PAYPAL- headers"}},
    {ST_SIG_MISSING, BY(SNS), {"the body is not a signed SNS message", RAW_DELIVERY}},
    {ST_SIG_MISSING,
     BY(JWT_SECRET),
     {"the request has no JWT",
      "set the secret at the provider, and let proxies and the web server pass the JWT"}},
    {ST_SIG_MISSING,
     ANY_JWT,
     {"the request has no JWT",
      "enable signed delivery at the provider, and let proxies and the web server pass the JWT"}},
    {ST_SIG_MISSING,
     BY(PASSWORD),
     {"the Authorization header is missing",
      "set the user and password at the provider, and " PASS_HEADER}},
    {ST_SIG_MISSING,
     BY(AUTHORIZATION),
     {"the Authorization header is missing", "set the token at the provider, and " PASS_HEADER}},
    {ST_SIG_MISSING,
     BY(HEADER),
     {"the header with the token is missing",
      "set the token at the provider, and let proxies pass its header"}},
    {ST_SIG_MISSING,
     BY(URL),
     {"the URL has no token", "add the endpoint's secret to the URL that the provider calls"}},
    {ST_SIG_MISSING,
     BY(BODY),
     {"the body has no token",
      "set the token at the provider, and keep its default payload format"}},

    {ST_SIG_MALFORMED, BY(SNS), {"the body is not a complete SNS message", RAW_DELIVERY}},
    {ST_SIG_MALFORMED,
     BY(PASSWORD),
     {"the Authorization header is malformed", "choose Basic authentication at the provider"}},
    {ST_SIG_MALFORMED,
     ANY_TOKEN,
     {"the token is malformed",
      "check that the provider sends it with the endpoint's prefix, such as Bearer, and encoding"}},
    {ST_SIG_MALFORMED,
     ANY_JWT,
     {"the JWT is malformed", "check that the endpoint's provider matches the sender"}},
    {ST_SIG_MALFORMED,
     ANY_PROOF & ~BY(ANY),
     {"the signature is malformed",
      "check that the endpoint's provider and signature format match the sender's"}},

    {ST_SIG_FORGED,
     BY(HMAC) | BY(HMAC_FIELD) | BY(JWT_SECRET),
     {NULL, "check that the secret matches the provider's for this endpoint"}},
    {ST_SIG_FORGED,
     BY(PUBLIC_KEY) | BY(JWT_KEY),
     {NULL, "check that the endpoint has the provider's current public key"}},
    {ST_SIG_FORGED,
     BY(PAYPAL),
     {NULL, "check that the endpoint has the Webhook ID of this URL and app, live or sandbox; "
            "events from PayPal's simulator never match it"}},
    {ST_SIG_FORGED,
     BY(SNS),
     {"the topic or the signature does not match",
      "check that the endpoint lists the topic's ARN"}},
    {ST_SIG_FORGED,
     BY(JWT_PLAID),
     {NULL, "check that the endpoint's api names the sender's environment, production or sandbox"}},
    {ST_SIG_FORGED,
     BY(JWT_PUBLISHED),
     {NULL, "check that the endpoint's public_keys, or its root certificate, are the sender's"}},
    {ST_SIG_FORGED,
     BY(PASSWORD),
     {"the user or password does not match",
      "check that the endpoint's secret is the provider's USER:PASSWORD"}},
    {ST_SIG_FORGED,
     ANY_TOKEN,
     {"the token does not match", "check that the provider sends this endpoint's secret"}},

    {ST_SIG_ELEMENT,
     BY(BODY) | BY(HMAC_FIELD),
     {NULL,
      "give the endpoint the secret of every subscription, or delete the stale subscription"}},
    {ST_SIG_CLAIM,
     ANY_PROOF,
     {NULL,
      "check that the endpoint names the app, account and audience that the provider signs for"}},
    {ST_SIG_IN_FORM,
     ANY_PROOF,
     {NULL,
      "choose JSON at the provider, or give its forms their own endpoint: see \"Receive forms\" in custom-providers.md"}},
    {ST_SIG_NOT_POST,
     ANY_PROOF,
     {NULL, "choose the method POST at the provider, and give it a URL that is not redirected"}},
    {ST_SIG_BODY,
     ANY_JWT,
     {"the JWT does not cover this body", "let proxies pass the body unchanged"}},
    {ST_SIG_STALE, ANY_PROOF, {NULL, "check this host's clock, and the endpoint's tolerance"}},
    {ST_SIG_EARLY,
     ANY_PROOF,
     {"the signature's timestamp is in the future", "check this host's clock"}},
    {ST_JSON, BY(SNS), {NULL, RAW_DELIVERY}},
    {ST_JSON_OBJECT, BY(SNS), {NULL, RAW_DELIVERY}},
    {ST_TOO_LARGE, ANY_PROOF, {NULL, "raise the endpoint's max_body"}},
    {ST_ENCODING, ANY_PROOF, {NULL, "turn off compression at the sender"}},
    {ST_PATH, ANY_PROOF, {NULL, "correct the URL at the provider, or the endpoint's path"}},
};

struct credential_hint credential_hint(const struct scheme *scheme, enum status reason)
{
    struct credential_hint hint = {NULL, NULL};
    unsigned proof = 1U << proof_of(scheme);

    if (scheme != NULL && reason == ST_SIG_MISSING && strcmp(scheme->provider, "paddle") == 0)
        hint.advice = PADDLE_CLASSIC;
    if (scheme != NULL && scheme_signs(scheme, "{url}"))
        proof |= WITH_URL(proof);
    for (size_t i = 0; i < ARRAY_LEN(hints) && hint.advice == NULL; i++) {
        if (hints[i].reason == reason && (hints[i].proofs & proof) != 0)
            hint = hints[i].hint;
    }
    if (hint.problem == NULL)
        hint.problem = status_text(reason);
    return hint;
}
