/* unescape.h: decodes the escapes with which other programs quote a text: those of HTML, JSON and
 * URLs. Owns nothing. */
#ifndef HOOKONCE_UNESCAPE_H
#define HOOKONCE_UNESCAPE_H

#include "common/compiler.h"
#include <stddef.h>

#define UNESCAPE_MAX 12 /* bytes of the longest escape */

/* What an escape stands for. It is never longer than the escape. */
struct unescaped {
    char bytes[4];
    size_t len;
};

/* Decodes the HTML character reference that len bytes begin with: a numeric one, or the name of an
 * ASCII character or of common punctuation. Returns its length, 0 if there is none. */
size_t unescape_html(const char *text, size_t len, struct unescaped *out) MUST_CHECK;

/* Decodes the escape of any of the three kinds that len bytes end with. Returns its length, 0 if
 * there is none. */
size_t unescape_last(const char *text, size_t len, struct unescaped *out) MUST_CHECK;

#endif
