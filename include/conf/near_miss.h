/* near_miss.h: tells a mistyped pattern from one that is correct but has not matched yet. A pattern
 * is an event type or a value of "when", and may end in *. Related names, such as order.created and
 * order.updated, or locked and unlocked, are not near misses. Owns nothing. */
#ifndef HOOKONCE_NEAR_MISS_H
#define HOOKONCE_NEAR_MISS_H

#include "common/compiler.h"
#include <stdbool.h>

bool pattern_matches(const char *pattern, const char *value, bool ignore_case) MUST_CHECK;
/* The same for an event type, which also matches by its previous name (renamed_type.h). */
bool pattern_matches_type(const char *pattern, const char *type, bool ignore_case) MUST_CHECK;
/* Returns whether a pattern that does not match a value was probably meant to: the two differ only
 * in case, separators or spelling, or one is a whole part of the other, as main is of
 * refs/heads/main. */
bool near_miss(const char *pattern, const char *value) MUST_CHECK;

#endif
