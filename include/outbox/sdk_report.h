/* sdk_report.h: what an application's library says about itself in the response header
 * Hookonce-Library (src/doc/protocol.md). Owns nothing. */
#ifndef HOOKONCE_SDK_REPORT_H
#define HOOKONCE_SDK_REPORT_H

#include "common/compiler.h"
#include <stdbool.h>

#define SDK_VERSION "1.2.0" /* of the libraries in src/sdk */

enum sdk_flag {
    SDK_FUNCTION = 1 << 0,
    SDK_MIDDLEWARE = 1 << 1,
    SDK_SIGNED = 1 << 2,
    SDK_DEFERRED_JOBS = 1 << 3,
    SDK_NO_ROLLBACK = 1 << 4,
    SDK_ERRORS_UNSEEN = 1 << 5,
};

struct sdk_report {
    /* NAME/VERSION, which needs no escaping; "": the header is missing or malformed, as it is with
     * the wrappers of hookonce 1.1.0. */
    char library[64];
    unsigned flags;
};

/* Parses the header's value. Ignores letter case, white space and unknown flags. */
struct sdk_report sdk_report_parse(const char *header) MUST_CHECK;

#endif
