/* called_url.h: tells an outdated key "url" from a wrong secret. Both make a signature invalid. The
 * request stays rejected, because its sender chooses the headers that name the URL. Owns nothing.
 */
#ifndef HOOKONCE_CALLED_URL_H
#define HOOKONCE_CALLED_URL_H

#include "provider/scheme.h"

/* After ST_SIG_FORGED: sets other_url and detail if the signature is valid for the URL at which the
 * request arrived. */
void called_url_check(const struct scheme_policy *policy, const struct http_request *request,
                      const struct buf *body, struct scheme_facts *facts);

#endif
