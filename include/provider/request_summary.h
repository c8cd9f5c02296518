/* request_summary.h: a summary of a rejected request that is safe to store. The request may contain
 * a wrong or outdated secret, which cannot be recognized, so every value is redacted unless its
 * header is known to be harmless. Owns nothing. */
#ifndef HOOKONCE_REQUEST_SUMMARY_H
#define HOOKONCE_REQUEST_SUMMARY_H

#include "provider/scheme.h"

struct request_summary {
    char json[2048];      /* {"url":"...","headers":{...},"omitted":HEADERS_WITHOUT_ROOM} */
    uint32_t sender_hash; /* of the address and X-Forwarded-For */
    uint32_t client_hash; /* of the header names and User-Agent */
};

struct summary_rules {
    const struct scheme *scheme; /* its id, type and timestamp headers are harmless; may be NULL */
    bool hides_path;             /* the path may hold a secret */
    const struct scheme_policy *const *policies; /* whose secrets are redacted; ends with NULL */
};

/* ST_NOMEM. */
enum status request_summarize(const struct summary_rules *rules, const struct http_request *request,
                              struct request_summary *summary);

#endif
