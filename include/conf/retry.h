/* retry.h: how a provider retries a failed delivery, as described by the keys retry_*.
 * conf_defaults.c derives an endpoint's defaults from it. Owns nothing. */
#ifndef HOOKONCE_RETRY_H
#define HOOKONCE_RETRY_H

#include "common/buf.h"
#include "common/compiler.h"
#include <stdbool.h>

#define RETRY_WINDOW_MAX (90 * 86400)

/* Special values of a retry window, which is otherwise a number of seconds. */
enum {
    RETRY_UNSTATED = 0, /* provider = hmac without retry keys */
    RETRY_UNKNOWN = -1,
    RETRY_NONE = -2,
};

enum retry_signature {
    RETRY_SIGNATURE_UNKNOWN,
    RETRY_SIGNATURE_FRESH,   /* each attempt is signed with the current time */
    RETRY_SIGNATURE_ORIGINAL /* each attempt carries the time of the first */
};

struct retry {
    int window;           /* seconds from the first attempt to the last, or one of RETRY_* above */
    const char *schedule; /* delays between attempts: "5s, 3 x 10m"; NULL: not published */
    const char *on;       /* what is retried: "any", "unknown" or "429 5xx timeout"; NULL: any */
    enum retry_signature signature;
    bool suspends; /* failures disable the endpoint, or delay other events, within the window */
};

/* Returns the sum of a schedule's delays in seconds, 0 if the text is not a valid schedule. */
int retry_schedule_length(const char *schedule) MUST_CHECK;
/* Returns whether the provider is known to retry after an HTTP status code. */
bool retry_follows(const struct retry *retry, int code) MUST_CHECK;
/* Returns a value as the key retry_signature spells it. */
const char *retry_signature_name(enum retry_signature signature);
/* Appends a summary, such as "retries for 12h, only after 429 timeout". */
void retry_describe(const struct retry *retry, struct buf *out);

#endif
