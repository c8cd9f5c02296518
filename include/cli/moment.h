/* moment.h: points in time as people type them, in the local time zone. Owns nothing. */
#ifndef HOOKONCE_MOMENT_H
#define HOOKONCE_MOMENT_H

#include "common/compiler.h"
#include <stdbool.h>
#include <stdint.h>

/* Examples for messages. */
#define MOMENT_EXAMPLES "2h, 1d 4h, yesterday, 17:05, 2026-12-01 or '2026-12-01 17:05'"

/* Reads text into seconds since 1970: an age (2h, "2 hours ago"); today, yesterday or a date, with
 * or without a time; or a time alone, which means its last occurrence. A zone may follow: Z or
 * +01:00. The result is at least 1, because callers take 0 for no time. Returns false for anything
 * else, and for a local time that its day has twice. */
bool moment_read(const char *text, int64_t now, int64_t *seconds) MUST_CHECK;

#endif
