/* charset.h: reads text files that an editor saved in another form than plain UTF-8. Windows begins
 * a file with a byte order mark (EF BB BF), or writes two bytes a character (UTF-16). Owns nothing.
 */
#ifndef HOOKONCE_CHARSET_H
#define HOOKONCE_CHARSET_H

#include "common/buf.h"
#include "common/compiler.h"
#include "common/status.h"
#include <stddef.h>

/* Says how a text differs from plain UTF-8, in words that can follow "the file": "begins with a
 * byte order mark", "is in UTF-16", "is not in UTF-8". Returns NULL for plain UTF-8. */
const char *charset_fault(const char *text, size_t len) MUST_CHECK;

/* Removes a byte order mark, and turns UTF-16 into UTF-8; leaves any other text unchanged. Wipes
 * the UTF-16 text. ST_NOMEM: the text is unchanged. */
enum status charset_plain(struct buf *text) MUST_CHECK;

#endif
