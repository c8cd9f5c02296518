/* request_context.h: selects the headers and query parameters that are stored with a receipt, and
 * leaves out anything that may be a secret. Owns nothing. */
#ifndef HOOKONCE_REQUEST_CONTEXT_H
#define HOOKONCE_REQUEST_CONTEXT_H

#include "common/jsonbuild.h"
#include "common/redact.h"
#include "provider/scheme.h"

/* Returns whether a text is a selection: "header:X-Tenant header:X-Acme-* query:key". These add to
 * the default, the provider's own headers and all query parameters; "off" removes the default. */
bool request_context_valid(const char *selection) MUST_CHECK;
/* Returns whether a selection, which may be NULL, keeps the default. */
bool request_context_has_defaults(const char *selection) MUST_CHECK;
/* Returns the next place that a selection (may be NULL) names exactly, but that is never stored;
 * NULL after the last. Sets *len to its length, and moves *selection past it. forwards: the
 * endpoint has a forward, for which credentials are stored too. */
const char *request_context_refused(const struct scheme *scheme, bool forwards,
                                    const char **selection, int *len);

/* Returns whether no selection can keep a folded name of the kind "header:" or "query:": it holds
 * the endpoint's own signature, cookies or an HTTP login. */
bool request_context_never_keeps(const struct scheme *scheme, const char *kind,
                                 const char *folded) MUST_CHECK;
/* Returns whether a selection (may be NULL) keeps a field for forwards even if it looks like a
 * credential. The default keeps every parameter, because one may be all that names the event's
 * order or job. A header needs its exact name, because proxies add credentials of their own. */
bool request_context_lists(const char *selection, const char *kind, const char *folded) MUST_CHECK;
/* Adds the values of such credentials in a forward's "Name: value" lines and its query string.
 * Each text may be NULL. */
void request_context_add_credentials(const char *selection, const char *headers, const char *query,
                                     struct redactor *secrets);

/* Initializes out and writes {"headers":{...},"query":{...}}, valid as jsonb; nothing if both would
 * be empty. *root takes further members of that object. selection may be NULL. is_data: a forward
 * could not guess Content-Type from the body, so it is always stored, and is "" if there was none.
 * header_names gets the folded names of the headers, each after a space. ST_NOMEM. The caller
 * releases both buffers in any case. */
enum status request_context(const struct scheme_policy *policy, const char *selection,
                            const struct http_request *request, bool is_data, struct buf *out,
                            struct jsonbuild *root, struct buf *header_names);

#endif
