/* signature_reuse.h: lets an endpoint accept retries with an old signature even though that
 * signature does not cover the body or the id. The first request ties it to its events, so a
 * captured signature cannot bring others. No transaction is open on entry or on return. */
#ifndef HOOKONCE_SIGNATURE_REUSE_H
#define HOOKONCE_SIGNATURE_REUSE_H

#include "inbox/digest_claim.h"

/* Does nothing for a signature without a digest (scheme.h). ST_SIG_REUSED: it came with other
 * events before. */
extern const struct digest_kind signature_reuse_digest;

#endif
