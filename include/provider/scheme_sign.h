/* scheme_sign.h: signs a body as a provider would: for trying out an endpoint, for tests, and
 * for messages to sinks. */
#ifndef HOOKONCE_SCHEME_SIGN_H
#define HOOKONCE_SCHEME_SIGN_H

#include "provider/scheme.h"

/* The placeholders in the layout of a signature header, such as "{signature}, {time}". Each stands
 * for a whole element, with its label. */
#define LAYOUT_TIME      "{time}"
#define LAYOUT_SIGNATURE "{signature}"

/* Which headers with the event's id and type are written. */
enum signing_places {
    PLACES_ALL,   /* as for a new event */
    PLACES_WHOLE, /* only a header that is the whole id or type, so that its value is true */
    PLACES_NONE
};

struct scheme_signing {
    const struct scheme_policy *policy; /* signs with the first secret, or with all in order */
    /* Sign with every secret, for a scheme that allows several signatures. During a rotation, the
     * receiver may know only the new secret. */
    bool all;
    const void *body;
    size_t len;
    int64_t time;     /* seconds since 1970 */
    const char *id;   /* of the event, if a header has the id; NULL: made from the body's digest */
    const char *type; /* of the event, if a header has the type; NULL: no such header */
    bool form;        /* the body is a form */
    bool forged;      /* make a signature that does not match */
    bool test;        /* for the sender: add the header of test_mark.h */
    const char *headers; /* for the sender: further header lines; may be NULL */

    const char *stamp;  /* the time as text, instead of time; may be NULL */
    bool upper, spaced; /* upper-case hex digits; a space after each separator */
    bool sha256;        /* for a scheme with also_sha256: use that hash */
    const char *layout; /* NULL: the time, then the signatures */
    enum signing_places writes;
    /* The JSON of a JWT to renew. NULL: a new token gets only the claims that are required. */
    const char *token_header, *token_claims;
    /* Where signed parts such as {header:X-Nonce} are read; may be NULL. */
    const struct http_request *request;
    const struct place_body *places;
};

/* Appends the header lines ("Stripe-Signature: t=…,v1=…"), each ended by a line feed. url is the
 * URL to call. If the scheme expects the body's digest, the signature or the secret in the URL, it
 * is added there. ST_FORM, ST_NOMEM, ST_INTERNAL. */
enum status scheme_sign(const struct scheme_signing *s, struct buf *url, struct buf *lines);

/* Appends the first secret as a provider sends it, after a prefix such as Bearer. */
void scheme_token(const struct scheme_signing *s, struct buf *out);

/* Returns whether hookonce can sign a new request for the policy. The scheme must use an HMAC or a
 * plain secret, must keep its signature and signed fields out of the body, and must not sign
 * additional headers or query parameters. */
bool scheme_can_sign(const struct scheme_policy *policy) MUST_CHECK;

/* Returns whether hookonce can sign a body that holds its own signature: that of a gateway with a
 * shared secret, or a plain hash of its fields. scheme_sign then writes only the other headers. */
bool scheme_can_sign_body(const struct scheme_policy *policy) MUST_CHECK;
/* Appends the signature for such a body, or for one that also holds its timestamp, which must be in
 * stamp. The body is parsed unless places is set. ST_SIG_MALFORMED, perhaps with the reason in
 * detail: the body does not fit. ST_JSON, ST_FORM, ST_NOMEM, ST_INTERNAL. */
enum status scheme_sign_body(const struct scheme_signing *s, struct buf *signature,
                             char detail[SCHEME_DETAIL_MAX]);

/* Returns whether hookonce can sign a test event in either way. */
bool scheme_can_test(const struct scheme_policy *policy) MUST_CHECK;

/* Returns whether scheme_sign writes a header for the places: a scheme's id or type. */
bool scheme_writes_header(const struct scheme_place *places) MUST_CHECK;

#endif
