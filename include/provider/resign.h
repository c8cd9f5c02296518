/* resign.h: repeats the request of a stored event. What arrived (original.h) is kept, and only
 * signatures and timestamps are renewed. Without that record, the request is what the provider
 * usually sends. */
#ifndef HOOKONCE_RESIGN_H
#define HOOKONCE_RESIGN_H

#include "provider/scheme_sign.h"

/* The columns of a receipt. */
struct stored_event {
    const char *id, *type;
    const char *raw; /* followed by a NUL; NULL: the bytes were not kept */
    size_t raw_len;
    const char *payload; /* may be NULL if there is raw and the provider sends no lists */
    const char *request; /* NULL: none */
};

/* Where a request goes. */
struct resign_target {
    const char *url; /* NULL: unknown */
    /* The URL to sign, as the route sees it; its query is ignored. NULL: the endpoint's. */
    const char *signed_url;
    const char *listed; /* the endpoint's key "context", which spells header names; may be NULL */
    int attempt;        /* counted from 1; 0 is like 1 */
};

/* Any part may hold a secret. Releasing a zeroed struct is legal. */
struct signed_request {
    struct buf body;
    struct buf headers;          /* "Name: value" lines, each ended by a line feed */
    struct buf query;            /* URL-encoded and without "?", to be appended to the URL's own */
    struct scheme_policy policy; /* the one given to resign, whose secrets it borrows */
};

/* signed_request_release must follow in any case. ST_NOMEM,
 * ST_INTERNAL; ST_JSON, ST_FORM and the like if the event does not fit the policy. */
enum status resign(const struct scheme_policy *policy, const struct stored_event *event,
                   const struct resign_target *target, struct signed_request *out);
void signed_request_release(struct signed_request *request);

/* Returns whether requests get a signature that is valid however late they are sent. Otherwise they
 * carry the original one. */
bool resign_possible(const struct scheme_policy *policy) MUST_CHECK;

/* Returns whether the provider's SDK accepts requests however late they are sent. */
bool resign_is_accepted(const struct scheme_policy *policy) MUST_CHECK;

/* Says why the SDK may reject a forward, and what to do about it; NULL if resign_is_accepted. */
const char *resign_obstacle(const struct scheme_policy *policy) MUST_CHECK;

/* After scheme_sign: appends the companion signatures that the provider always sends, such as
 * GitHub's SHA-1. Parameters and errors as in scheme_sign. */
enum status resign_usual_companions(const struct scheme_signing *signing, struct buf *url,
                                    struct buf *lines);

#endif
