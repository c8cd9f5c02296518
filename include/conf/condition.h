/* condition.h: the syntax of a place in a request, such as body:ref, and of a condition on it. A
 * forward's key "when" and the filter --when both have such conditions. Owns nothing. */
#ifndef HOOKONCE_CONF_CONDITION_H
#define HOOKONCE_CONF_CONDITION_H

#include "provider/scheme.h"

/* Returns whether a place is of a kind, such as "body:", and names something after that. */
bool condition_place_is(const char *place, const char *kind) MUST_CHECK;
/* Copies the first word of a text, and returns whether it is body:PATH, query:NAME or header:NAME.
 * A header name is normalized as in a receipt's request context. */
bool condition_read_place(const char *text, char place[SCHEME_PLACE_MAX]) MUST_CHECK;
/* Reads "PLACE PATTERN". *pattern points into text. Returns NULL, or what is wrong, in words that
 * follow the name of the key or option. */
const char *condition_read(const char *text, char place[SCHEME_PLACE_MAX],
                           const char **pattern) MUST_CHECK;
/* Returns in the same way why a valid condition seems to be written for another syntax. It is in
 * conf_warnings.c. */
const char *condition_warning(const char *value) MUST_CHECK;

#endif
