/* moment.h: points in time as people type them, for every option of the CLI and every field of the
 * dashboard. A text is read correctly or refused, and never taken for something near it. Owns
 * nothing. */
#ifndef HOOKONCE_MOMENT_H
#define HOOKONCE_MOMENT_H

#include "common/compiler.h"
#include <stdint.h>

/* Reads an age (2h, "2 hours ago"), or a day, a time of day or both, with an optional zone; the
 * section "Times" of hookonce(1) has the forms. now is in seconds since 1970, and *time in
 * microseconds. *time is at least one second, because callers take 0 for no time.
 * Returns NULL, or what is wrong, in words that follow the name of the option or field. */
const char *moment_parse(const char *text, int64_t now, int64_t *time) MUST_CHECK;

#endif
