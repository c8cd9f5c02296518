/* sdk_report.h: what an application's library says about itself in the response header
 * Hookonce-Library (src/sdk/protocol.md). Owns nothing. */
#ifndef HOOKONCE_SDK_REPORT_H
#define HOOKONCE_SDK_REPORT_H

#include "common/compiler.h"
#include "common/version.h"
#include <stdbool.h>

#define SDK_VERSION    HOOKONCE_VERSION /* of the libraries in src/sdk */
#define SDK_REPORT_MAX 128              /* of the texts that this module writes */

enum sdk_flag {
    SDK_FUNCTION = 1 << 0,
    SDK_MIDDLEWARE = 1 << 1,
    SDK_SIGNED = 1 << 2,
    SDK_DEFERRED_JOBS = 1 << 3,
    SDK_NO_ROLLBACK = 1 << 4,
    SDK_ERRORS_UNSEEN = 1 << 5,
    SDK_FAILED_AFTER_COMMIT = 1 << 6,
    SDK_SECOND_CALL = 1 << 7,
    SDK_DUPLICATE = 1 << 8,
    SDK_REPEATABLE_READ = 1 << 9,
    SDK_INCOMPLETE_ROLLBACK = 1 << 10,
    SDK_EXITED = 1 << 11,
    SDK_OWN_TRANSACTION = 1 << 12,
};

struct sdk_report {
    /* NAME/VERSION, which needs no escaping; "": the header is missing or malformed, as it is with
     * the wrappers of hookonce 1.1.0. */
    char library[64];
    unsigned flags;
};

/* Parses the header's value. Ignores letter case, white space and unknown flags. */
struct sdk_report sdk_report_parse(const char *header) MUST_CHECK;

/* Writes the library and the flags that describe its setup, in the header's syntax. The flags that
 * depend on the event are left out, so the text changes only with the application. Returns out. */
const char *sdk_report_format(const struct sdk_report *report, char out[SDK_REPORT_MAX]);
/* The same for people: "laravel/1.2.3 (middleware, signed)", or "an unnamed library". */
const char *sdk_report_describe(const struct sdk_report *report, char out[SDK_REPORT_MAX]);

/* Returns the failure that the flags report beside a confirmation, with its remedy; or NULL. */
const char *sdk_report_failure(const struct sdk_report *report) MUST_CHECK;

/* Returns whether the library has no name, is an unsigned middleware, which the protocol forbids,
 * or is one of src/sdk in a version below SDK_VERSION. */
bool sdk_report_is_outdated(const struct sdk_report *report) MUST_CHECK;
/* Returns whether the library is a middleware that does not verify the key. A function need not,
 * because the route calls it after it has verified the provider's signature. */
bool sdk_report_is_unsigned(const struct sdk_report *report) MUST_CHECK;

#endif
