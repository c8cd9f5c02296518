/* jsontext.h: makes sure that json-c and PostgreSQL's jsonb read a text alike. Both get the same
 * bytes. json-c accepts texts that jsonb refuses (overlong UTF-8, raw control characters, NaN, a
 * comma at the end, numbers out of range), and an event that only the database refuses would fail
 * on every retry. So this module checks the tokens against RFC 8259; jsonscan.h checks
 * the structure. Valid JSON that jsonb cannot hold is replaced: \u0000 and unpaired surrogates by
 * \ufffd, numbers that are too long by null. The limit is the range of numeric. A number with an
 * exponent, which jsonb writes out in full, may have 400 digits on each side of the point, and all
 * such numbers in a text 40 million. */
#ifndef HOOKONCE_JSONTEXT_H
#define HOOKONCE_JSONTEXT_H

#include "common/buf.h"
#include "common/compiler.h"
#include "common/status.h"

#define JSONTEXT_REPLACEMENT "\xef\xbf\xbd" /* U+FFFD */
#define JSONTEXT_MARK        "\xef\xbb\xbf" /* the byte order mark, U+FEFF */

/* Checks len bytes. If something had to be replaced, fixed gets the whole text with the
 * replacements, in the same length; otherwise fixed stays empty. It may be NULL. ST_JSON: a bad
 * token, invalid UTF-8, or a NUL. ST_NOMEM. */
enum status jsontext_check(const char *text, size_t len, struct buf *fixed);

/* Returns the text after its leading white space. */
const char *jsontext_begin(const char *text) MUST_CHECK;
/* Returns the length of a byte order mark before an object or an array, else 0. The functions for
 * JSON reject the mark, so a reader of a request's body skips it first. text ends with a NUL. */
size_t jsontext_mark_len(const char *text) MUST_CHECK;
/* Returns whether a body begins like an object or an array, with or without that mark. */
bool jsontext_is_structure(const char *text) MUST_CHECK;
/* Returns the end of the value that text begins with. The whole text must have been checked. */
const char *jsontext_skip(const char *text) MUST_CHECK;
/* Returns the value of an object's member, NULL without such a member. text must have been
 * checked. */
const char *jsontext_member(const char *text, const char *name) MUST_CHECK;

/* Returns the length of the UTF-8 sequence (RFC 3629) that text begins with, 0 when there is
 * none. */
size_t jsontext_utf8(const char *text, size_t len) MUST_CHECK;
/* Returns how many bytes at the start of a text are valid UTF-8. */
size_t jsontext_utf8_prefix(const char *text, size_t len) MUST_CHECK;

/* Writes a code point in UTF-8 and returns its length. */
size_t jsontext_encode(unsigned long c, char bytes[4]) MUST_CHECK;
/* Decodes the escape that len bytes (at least one) begin with, with the replacements above;
 * anything else is one byte that stands for itself. Returns the bytes written. *used: the bytes
 * read. */
size_t jsontext_decode(const char *text, size_t len, char bytes[4], size_t *used) MUST_CHECK;

#endif
