/* word_pattern.h: PostgreSQL regular expressions that find a word in any letter case, also
 * percent-encoded, JSON-escaped, as HTML references or in the output of encode(bytes, 'escape'). */
#ifndef HOOKONCE_ADMIN_WORD_PATTERN_H
#define HOOKONCE_ADMIN_WORD_PATTERN_H

#include "common/buf.h"

#define WORD_MAX 512 /* bytes */

struct word_pattern {
    struct buf anywhere;  /* fast, to rule out most rows */
    struct buf delimited; /* not within a longer word or address; \1\2 is the text before it */
};

bool word_is_address(const char *word);
/* word_pattern_release must follow in any case. ST_TOO_LARGE, ST_NOMEM. */
enum status word_pattern_init(struct word_pattern *pattern, const char *word);
/* The same for any of several ids, none of which is a number. count is at least 1. */
enum status word_pattern_init_ids(struct word_pattern *pattern, const char *const *ids,
                                  size_t count);
void word_pattern_release(struct word_pattern *pattern);

#endif
