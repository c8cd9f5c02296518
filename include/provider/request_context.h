/* request_context.h: selects the headers and query parameters that are stored with a receipt, and
 * leaves out anything that may be a secret. Owns nothing. */
#ifndef HOOKONCE_REQUEST_CONTEXT_H
#define HOOKONCE_REQUEST_CONTEXT_H

#include "common/jsonbuild.h"
#include "provider/scheme.h"

/* Returns whether a text is a selection: "header:X-Tenant header:X-Acme-* query:key". These add to
 * the default, the provider's own headers and all query parameters; "off" removes the default. */
bool request_context_valid(const char *selection) MUST_CHECK;
/* Returns whether a selection, which may be NULL, keeps the default. */
bool request_context_has_defaults(const char *selection) MUST_CHECK;
/* Returns the next place that a selection (may be NULL) names exactly, but that is never stored;
 * NULL after the last. Sets *len to its length, and moves *selection past it. */
const char *request_context_refused(const struct scheme *scheme, const char **selection, int *len);

/* Returns whether a folded name of the kind "header:" or "query:" holds a signature. Includes
 * numbered ones, which providers send while secrets are rotated. */
bool request_context_holds_signature(const struct scheme *scheme, const char *kind,
                                     const char *folded) MUST_CHECK;

/* Initializes out and writes {"headers":{...},"query":{...}}, valid as jsonb; nothing if both would
 * be empty. *root takes further members of that object. selection may be NULL. is_data: a forward
 * could not guess Content-Type from the body, so it is always stored, and is "" if there was none.
 * header_names gets the folded names of the headers, each after a space. ST_NOMEM. The caller
 * releases both buffers in any case. */
enum status request_context(const struct scheme_policy *policy, const char *selection,
                            const struct http_request *request, bool is_data, struct buf *out,
                            struct jsonbuild *root, struct buf *header_names) MUST_CHECK;

#endif
