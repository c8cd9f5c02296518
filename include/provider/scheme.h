/* scheme.h: who signed a request. scheme_table.c has a row for each provider, by which
 * scheme_verify reads a request. scheme_verify alone makes a struct verified, over the raw bytes,
 * and a new event is made from nothing else: so nothing unverified reaches a handler or the
 * database. A body is parsed before the check only if the signature, the time or a signed part
 * stands in the body, and then without a tree. A struct verified points into the policy, the
 * request and the body, and must not outlive them. */
#ifndef HOOKONCE_SCHEME_H
#define HOOKONCE_SCHEME_H

#include "common/buf.h"
#include "common/compiler.h"
#include "common/digest.h"
#include "common/encode.h"
#include "common/pubkey.h"
#include "common/secret.h"
#include "common/status.h"
#include "http/http.h"
#include <stdint.h>

#define SCHEME_PLACES     8
#define SCHEME_PLACE_MAX  256  /* bytes of a place that is joined to others, with the NUL */
#define SCHEME_SECRET_MAX 4096 /* bytes of a secret */

/* How the text of a secret becomes the key. */
enum scheme_key {
    KEY_OF_SCHEME, /* as the provider's row says */
    KEY_TEXT,      /* the whole text */
    KEY_BASE64,    /* the bytes in base64, with or without "whsec_" before them */
    KEY_HEX,       /* the bytes in hex */
    KEY_EITHER     /* verifies as KEY_TEXT or KEY_BASE64, signs as KEY_TEXT or both */
};

/* Where an event's id or type stands: "header:X-GitHub-Event", "body:event.type" (a path in the
 * JSON), "signed" (the id that was signed), "digest" (SHA-256 of the body), "is:TEXT" (a
 * constant); for an id also "content" (SHA-256 of what a retry leaves unchanged) and "delivery"
 * (random). */
struct scheme_place {
    const char *where;  /* places joined by " + " make one text, with : between the parts */
    const char *prefix; /* put before the text that was found; may be NULL */
    const char *types;  /* the place applies to these event types only; NULL: to all */
};

/* Where the event is in a form, if the provider sends forms. */
enum scheme_form {
    FORM_NONE,    /* bodies are JSON, whatever Content-Type says */
    FORM_FIELDS,  /* the fields are the event */
    FORM_PAYLOAD, /* the field form_field is the event in JSON */
    FORM_EITHER   /* the field form_field if present, else all fields */
};

/* Code that a provider needs besides its row (protocol.h). */
enum scheme_protocol { PROTOCOL_NONE, PROTOCOL_MOLLIE, PROTOCOL_SNS };

/* Body of the answer to a delivery that was taken, if the provider reads the body. */
#define REPLY_EMPTY "" /* the provider shows the body to people, or takes it for a command */
#define REPLY_TWIML "<Response/>"

#define SIGNED_NONE "none"

/* Ends the path of an endpoint whose provider sends the secret in the URL. */
#define SCHEME_SECRET_PART "{secret}"

/* As challenge: any GET or HEAD asks, and is answered with 200 and an empty body. */
#define CHALLENGE_GET "get"

/* Where to get the certificate with which a provider signs (certificate.h). */
struct scheme_certificate {
    const char *header;       /* has the certificate's URL */
    const char *const *hosts; /* of the URL, as "https://api.example"; NULL behind the last */
    const char *path;         /* in the URL, before the file's name */
    const char *usual_prefix; /* of the file's name; other names get fewer fetches */
    const char *suffix;       /* of the file's name */
    /* The certificate must have one of these names (NULL after the last) and a trusted issuer.
     * NULL: it is trusted because of the host that served it. */
    const char *const *names;
    const char *intermediates; /* in PEM, as the provider leaves them out */
};

struct scheme {
    const char *provider;

    /* For provider hmac, keys of the configuration set most of the members up to
     * challenge_response. */

    /* Where the signatures stand, as "header:X-Signature". The text there is split at separator (0:
     * not at all); the elements that begin with prefix are signatures. */
    const char *signature;
    char separator;
    const char *prefix;
    enum encoding encoding;

    /* The key signed: the text that the provider signs. It has parts such as {body}, {time}, {id},
     * {url}, {form} (the fields, sorted), {crc32} (of the body, in decimal), {secret}, and places
     * such as {header:X-Nonce} and {body:event.id}. SIGNED_NONE: nothing is signed, and the secret
     * itself stands in the signature's place. */
    const char *signed_text;
    enum algorithm algorithm;
    /* Has the public key; the secret is then only a part of the signed text. NULL: the secret is
     * the key. */
    const struct scheme_certificate *certificate;
    enum digest_hash hash;
    enum scheme_key key; /* for an HMAC */
    const char *id_header;
    /* The query is signed as it comes. The signed URL may lack the user, the port or the #fragment
     * of url, or name the usual port. */
    bool url_varies;
    const char *body_param; /* query argument with the digest of a body that signed_text lacks */

    /* Where the time of the signature stands: "t=", an element of the signature's header;
     * "X-Timestamp", a header of its own; or "body:PATH". NULL: no time is signed, and tolerance is
     * 0. */
    const char *timestamp;
    int tolerance;      /* seconds that the signature may be old */
    bool bounds_future; /* refuse a time further ahead than tolerance, too */

    /* Where the event's id and type stand. The first place that exists has the id, usable or not;
     * the first usable text is the type. */
    struct scheme_place id[SCHEME_PLACES];
    int whole_ids;    /* so many places, from the first on, hold ids that are unique */
    bool id_and_type; /* other ids get the type appended */
    bool id_and_body; /* and the body's digest */
    /* How an earlier release made the id, if differently: a repeat must find the receipt that the
     * earlier release wrote. */
    struct scheme_place older_id[SCHEME_PLACES];
    bool older_id_and_type;
    struct scheme_place type[SCHEME_PLACES];
    bool unique_id; /* the provider promises that no two events share an id */
    /* Members of an event that differ between delivery attempts, as paths separated by spaces:
     * "retryCount meta.attempt". NULL: none. */
    const char *retry_changes;
    bool lists;       /* the body may be a list of events, which is taken as one event */
    const char *each; /* the list whose elements are events: "body" or "body:PATH"; NULL: none */
    bool id_may_be_number;  /* taken as it is written */
    bool has_stripe_fields; /* the body has account, livemode and created where Stripe has them */
    enum scheme_form form;
    const char *form_field; /* has the event in JSON; NULL: payload */

    /* Where the text stands with which the provider asks, before the first event, whether the
     * address is ours (challenge.h); or CHALLENGE_GET. NULL: the provider does not ask. */
    const char *challenge;
    /* The answer, with {challenge} for the text and {hmac} for the HMAC of the text. NULL: the text
     * goes back in the way it came. */
    const char *challenge_response;
    const char *challenge_type; /* type of an event that asks; NULL: any */
    const char *ping; /* the field of an unsigned form that asks whether the endpoint exists */

    /* How the provider takes answers. The configuration has keys of the same names, but max_body
     * for body_max. */
    size_t body_max;   /* the longest body from the provider, in bytes; 0: less than 1M */
    bool wants_401;    /* a bad signature is answered 401, not 400 */
    const char *reply; /* body of the answer to a delivery that was taken; NULL: the outcome */

    /* Further keys of the configuration for the provider, NULL behind the last; NULL: none. */
    const char *const *keys;

    enum scheme_protocol protocol;
    const struct scheme *next_variant; /* another way in which the provider signs */
};

/* How the deliveries of one endpoint are verified. */
struct scheme_policy {
    const struct scheme *scheme;
    struct secrets secrets; /* trimmed texts; owned */
    enum scheme_key key;
    const char *url;          /* the URL that the provider calls, for {url}; NULL: not given */
    const char *certificate;  /* in PEM, so that none is fetched; NULL: not given */
    const char *api;          /* replaces the provider's hosts; NULL: not given */
    const char *api_key;      /* only for PROTOCOL_MOLLIE; else NULL */
    const char *verify_token; /* must come with a challenge; NULL: not needed */
    int tolerance;            /* seconds */
    bool single_use; /* a signature is good for one event only, which the caller enforces */
};

struct verified; /* a body whose signature holds */

/* Facts about a signature, for the log. */
struct scheme_facts {
    int secret;  /* position of the secret that matched, from 1; 0: none did */
    bool timed;  /* the signature has a time */
    int64_t age; /* seconds from signing to now, negative in the future; only when timed */
    enum scheme_key other_key; /* the signature is forged, but matches the key made in this way */
    bool late;                 /* older than the scheme's own tolerance */
    unsigned char digest[DIGEST_MAX]; /* names the signature, however it is encoded */
    size_t digest_len;                /* 0 unless the policy has single_use */
    int64_t claimed_time;             /* even of a forged signature, so for display only; 0: none */
};

/* Returns the provider's row, or NULL. */
const struct scheme *scheme_find(const char *provider);
/* Returns the n-th row, NULL behind the last: for messages and help. */
const struct scheme *scheme_at(size_t n);
/* Returns how many seconds a signature may be old, unless the configuration says otherwise; 0 if
 * none of the provider's ways to sign has a time. */
int scheme_tolerance(const struct scheme *scheme);
/* Returns whether a key of the configuration, such as "type", describes the provider. */
bool scheme_takes(const struct scheme *scheme, const char *key);
/* Returns the header that holds the signatures, NULL if the signatures stand elsewhere. */
const char *scheme_header(const struct scheme *scheme);
/* Message about a provider that is not in the table. */
extern const char scheme_unknown[];
/* Returns the timestamp if it is an element of the signature's header, such as "t="; else NULL. */
const char *scheme_time_element(const struct scheme *scheme);
/* Returns the timestamp if it has a place of its own, a header's name or "body:PATH"; else NULL. */
const char *scheme_time_header(const struct scheme *scheme);
/* Returns the second of the places that are joined in where, NULL if there is only one. *len is the
 * length of the first place. "is:TEXT" is always the last place. */
const char *scheme_joined(const char *where, size_t *len);
/* Returns the first of joined places, and moves *where to the next, or to NULL. */
const char *scheme_take_place(const char **where, char room[SCHEME_PLACE_MAX]);
/* Returns whether a text is a list of event types, separated by spaces, which may end in *. */
bool scheme_types_valid(const char *types) MUST_CHECK;
/* Returns whether such a list includes a type. */
bool scheme_types_match(const char *types, const char *type) MUST_CHECK;
/* Returns whether the provider signs nothing, and sends the secret itself. */
bool scheme_sends_secret(const struct scheme *scheme);
/* Returns whether the signature, the time or a signed part stands in the body: then the body is
 * parsed before it is verified. */
bool scheme_reads_body(const struct scheme *scheme);
/* Returns whether the provider signs a part such as "{url}". */
bool scheme_signs(const struct scheme *scheme, const char *part);

/* Returns whether a text can be signed_text: only known parts, not too many, and at least one of
 * {body}, {form}, {crc32} or a place such as {body:event.id}. */
bool scheme_content_known(const char *text) MUST_CHECK;

/* Checks a secret as it is configured, and keeps a copy. Returns NULL, or the mistake, in words
 * that do not quote the secret. */
const char *scheme_secret(struct scheme_policy *policy, const char *secret);
/* Returned by scheme_secret when memory is short. */
extern const char scheme_starved[];
/* Returns whether a secret may be a key for variant, one of the provider's ways to sign. If the
 * provider also signs by HMAC, a public key must be marked (whpk_): otherwise it would pass as an
 * HMAC's secret too, and whoever knows a public key could sign. */
bool scheme_key_fits(const struct scheme *row, const struct scheme *variant, const char *text,
                     size_t len) MUST_CHECK;
/* Returns the key that an algorithm makes of a secret's text, NULL if the text is no key. *len is
 * the key's length; room holds SCHEME_SECRET_MAX bytes. A marked public key is never the key of an
 * HMAC. */
const unsigned char *scheme_key_of(enum algorithm algorithm, enum scheme_key key, const char *text,
                                   size_t text_len, unsigned char *room, size_t *len) MUST_CHECK;
/* Returns how a variant reads the endpoint's secrets. */
enum scheme_key scheme_key_form(const struct scheme_policy *policy, const struct scheme *variant);
/* Returns whether a secret, read in that form, is the key of an HMAC. */
bool scheme_is_hmac_key(enum scheme_key form, const char *text, size_t len) MUST_CHECK;

/* Verifies the body against the request's headers under each of the secrets. now: seconds since
 * 1970. ST_SIG_*: the signature does not hold. ST_JSON*, ST_FORM: a body that must be parsed first
 * is bad. ST_CERTIFICATE, ST_INTERNAL, ST_NOMEM: nobody can tell. facts has what was found, also
 * after a failure. After ST_OK the caller frees *out by verified_free. */
enum status scheme_verify(const struct scheme_policy *policy, const struct http_request *request,
                          const struct buf *body, int64_t now, struct scheme_facts *facts,
                          struct verified **out) MUST_CHECK;
/* The one exception, for reconcile: accepts a body that this process has fetched from the
 * provider's API, where events have no signature. Never for an incoming request. ST_NOMEM. */
enum status scheme_trust(const struct scheme_policy *policy, const struct http_request *request,
                         const struct buf *body, struct verified **out) MUST_CHECK;

/* Returns whether the request is the provider's unsigned question whether the endpoint is there.
 * Answer with 200 and record nothing. */
bool scheme_ping(const struct scheme *scheme, const struct http_request *request,
                 const struct buf *body);

/* Returns whether the request's body is a URL-encoded form and the provider sends forms. */
bool scheme_takes_form(const struct scheme *scheme, const struct http_request *request);

const char *verified_body(const struct verified *v);
size_t verified_len(const struct verified *v);
const struct scheme *verified_scheme(const struct verified *v);
/* Returns the request with which the body came. */
const struct http_request *verified_request(const struct verified *v);
/* Returns the id that was signed with the body, NULL without one. */
const char *verified_id(const struct verified *v);
/* Returns the Content-Type if the body is a form, else NULL. */
const char *verified_form(const struct verified *v);
/* Returns the endpoint's secrets. */
const struct secrets *verified_secrets(const struct verified *v);
/* Returns the secret as the body spells it, NULL if the provider does not send it there. */
const char *verified_token(const struct verified *v);
void verified_free(struct verified *v);

#endif
