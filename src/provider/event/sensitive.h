/* sensitive.h: recognizes headers and query parameters that must not be stored. Names are folded by
 * sensitive_fold. Owns nothing. */
#ifndef HOOKONCE_SENSITIVE_H
#define HOOKONCE_SENSITIVE_H

#include "provider/scheme.h"

enum sensitivity {
    SENSITIVE_NO,
    SENSITIVE_MAYBE, /* "x-event-key": stored only if the configuration names it */
    SENSITIVE_YES
};

/* Returns a letter in lower case, a digit or non-ASCII byte unchanged, and - for the rest. */
char sensitive_fold(char c) MUST_CHECK;
enum sensitivity sensitive_name(const char *folded) MUST_CHECK;
/* Returns whether len bytes contain one of the endpoint's secrets, plain or URL-encoded. */
bool sensitive_text(const struct scheme_policy *policy, const char *text, size_t len) MUST_CHECK;

#endif
