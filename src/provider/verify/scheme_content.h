/* scheme_content.h: builds the text that a provider signs, by filling in the placeholders of a
 * scheme's signed_text. Both verifying and signing use it. A struct scheme_content points into the
 * request and the body, and owns the strings that had to be built. */
#ifndef HOOKONCE_SCHEME_CONTENT_H
#define HOOKONCE_SCHEME_CONTENT_H

#include "provider/event/place.h"
#include "provider/protocols/notification.h"
#include "provider/scheme.h"

#define CONTENT_PARTS  32
#define CONTENT_PLACES 12
#define CONTENT_URLS   8

struct scheme_content {
    const char *time; /* the timestamp exactly as it is signed */
    size_t time_len;
    const char *id;
    const char *secret; /* for {secret}: the secret that is being tried */
    char crc32[12];     /* of the body, in decimal */
    const void *body;
    size_t body_len;
    struct buf field;                  /* owns body after content_field */
    struct buf form;                   /* the form's fields, sorted */
    struct buf url[CONTENT_URLS];      /* each form of the URL that may have been signed */
    int urls;                          /* at least one; a URL may be empty */
    struct buf placed[CONTENT_PLACES]; /* the texts at the places in signed_text, in order */
    bool may_lowercase[CONTENT_PLACES];
    enum digest_hash hash;                /* set by content_open */
    struct notification notification;     /* only for a gateway, as are the next two */
    struct buf gateway_text, gateway_key; /* for the secret that is being tried */
    bool has_other_text;                  /* gateway_text is the gateway's second one */
};

void content_init(struct scheme_content *content, const void *body, size_t len);
void scheme_content_release(struct scheme_content *content);

/* Chooses the hash, and reads a gateway's notification; statuses as for notification_read. header:
 * the signature's header, or its layout. body is NULL when signing a gateway's header. */
enum status content_open(struct scheme_content *content, const struct scheme *scheme,
                         const struct place_body *body, const char *header,
                         char detail[SCHEME_DETAIL_MAX]);
/* Fills in what depends on the secret. ST_SIG_FORGED: the secret does not fit. ST_NOMEM,
 * ST_INTERNAL. */
enum status content_secret(struct scheme_content *content, const struct scheme *scheme,
                           const char *secret);

/* Fills in {url} from the policy. With url_varies, adds the request's query string and makes each
 * form of the URL that the provider may have signed. */
enum status content_url(struct scheme_content *content, const struct scheme_policy *policy,
                        const char *query);
/* For a body that is a URL-encoded form: if its only field is the policy's signed_field, makes that
 * field's value the {body}. Further fields would be unsigned, so with them it stays the whole body.
 * ST_NOMEM. */
enum status content_field(struct scheme_content *content, const struct scheme_policy *policy);
/* Fills in the fields of a body that is a form. ST_FORM, ST_NOMEM. */
enum status content_form(struct scheme_content *content);
/* Reads the values of the places in signed_text. A missing value counts as empty, except in a
 * scheme with a certificate, where it is an error. */
enum status content_places(struct scheme_content *content, const struct scheme *scheme,
                           const struct http_request *request, const struct place_body *body);
/* Fills in the request's values. ST_SIG_MALFORMED: a value is missing. ST_SIG_BODY: the body is not
 * signed. */
enum status content_read(struct scheme_content *content, const struct scheme_policy *policy,
                         const struct scheme *scheme, const struct http_request *request,
                         const struct place_body *body);

/* Lowercases the parts {query:NAME as LABEL}. Returns whether that changed anything. */
bool content_lowercase(struct scheme_content *content) MUST_CHECK;
/* Makes content_secret write the gateway's second text. Returns false if there is none left to try.
 */
bool content_choose_other_text(struct scheme_content *content,
                               const struct scheme *scheme) MUST_CHECK;

/* Writes the parts of the signed text in order, and returns their number. url: the index of the
 * form of the URL to use. */
size_t content_parts(const struct scheme *scheme, const struct scheme_content *content, int url,
                     struct digest_part parts[CONTENT_PARTS]);

/* Writes the HMAC or plain hash of the signed text, for content->hash. url: as above. ST_NOMEM,
 * ST_INTERNAL. */
enum status content_mac(const struct scheme *scheme, const struct scheme_content *content, int url,
                        const void *key, size_t key_len, unsigned char mac[DIGEST_MAX]);

/* Writes the HMAC of the parts by the n-th secret, counted from 0. */
enum status scheme_mac(const struct scheme_policy *policy, int n, const struct digest_part *parts,
                       size_t count, unsigned char mac[DIGEST_MAX]);

#endif
