/* resign_in_body.h: renews a signature that is in the body, together with its timestamp, as
 * Mailgun's is. The values are replaced where the parser finds them, in JSON or in either kind of
 * form, and no other byte changes. Only for resign.c. */
#ifndef HOOKONCE_RESIGN_IN_BODY_H
#define HOOKONCE_RESIGN_IN_BODY_H

#include "resign_body.h"

/* attempt: counted from 1. A body that lacks the timestamp or the signature stays as it is.
 * ST_NOMEM, ST_TOO_LARGE, ST_INTERNAL. */
enum status resign_in_body(const struct scheme_policy *policy, int attempt,
                           struct resign_body *body);

#endif
