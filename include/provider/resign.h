/* resign.h: rebuilds the request of a stored event and signs it afresh, as its provider would.
 * Works best with the record of original.h, and falls back on defaults without it. */
#ifndef HOOKONCE_RESIGN_H
#define HOOKONCE_RESIGN_H

#include "provider/scheme.h"

/* The columns of a receipt. */
struct stored_event {
    const char *id, *type;
    const char *raw; /* followed by a NUL; NULL: the bytes were not kept */
    size_t raw_len;
    const char *payload; /* may be NULL if there is raw and the provider sends no lists */
    const char *request; /* NULL: none */
};

/* Any part may hold a secret. Releasing a zeroed struct is legal. */
struct signed_request {
    struct buf body;
    struct buf headers; /* "name: value" lines, each ended by a line feed */
    struct buf query;   /* URL-encoded and without "?", to be appended to the URL's own */
};

/* url: where the request goes, or NULL. signed_request_release must follow in any case. ST_NOMEM,
 * ST_INTERNAL; ST_JSON, ST_FORM and the like if the event does not fit the policy. */
enum status resign(const struct scheme_policy *policy, const struct stored_event *event,
                   const char *url, struct signed_request *out) MUST_CHECK;
void signed_request_release(struct signed_request *request);

/* Returns whether requests get a signature that is valid however late they are sent. Otherwise they
 * carry the original one. */
bool resign_possible(const struct scheme_policy *policy) MUST_CHECK;
/* Returns the provider's next signature variant, or NULL. Includes variants that the provider sends
 * but that hookonce does not accept itself. */
const struct scheme *resign_next(const struct scheme *variant);

#endif
