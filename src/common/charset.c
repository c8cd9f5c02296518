#include "common/charset.h"

#include "common/jsontext.h"

#include <string.h>

static const char mark[] = "\xef\xbb\xbf";

/* Returns which byte of a UTF-16 unit is the high one, 0 or 1; -1 when the text is not UTF-16.
 * UTF-16 without a mark is known by a NUL in the first character: no other text has a NUL there. */
static int high_byte(const unsigned char *text, size_t len)
{
    if (len < 2)
        return -1;
    if ((text[0] == 0xff && text[1] == 0xfe) || (text[0] != 0 && text[1] == 0))
        return 1;
    if ((text[0] == 0xfe && text[1] == 0xff) || (text[0] == 0 && text[1] != 0))
        return 0;
    return -1;
}

const char *charset_fault(const char *text, size_t len)
{
    if (high_byte((const unsigned char *)text, len) >= 0)
        return "is in UTF-16";
    if (len >= 3 && memcmp(text, mark, 3) == 0)
        return "begins with a byte order mark";
    return jsontext_utf8_prefix(text, len) < len ? "is not in UTF-8" : NULL;
}

static void add_utf8(struct buf *to, unsigned long c)
{
    char bytes[4];

    buf_add(to, bytes, jsontext_encode(c, bytes));
}

/* Appends UTF-16 as UTF-8. Half of a pair becomes U+FFFD. high: as high_byte returns. */
static void from_utf16(const unsigned char *text, size_t len, int high, struct buf *to)
{
    unsigned long unit, first = 0; /* first: of an incomplete pair */

    for (size_t at = 0; at + 1 < len; at += 2) {
        unit = (unsigned long)text[at + (size_t)high] << 8 | text[at + 1 - (size_t)high];
        if (first != 0 && (unit & 0xfc00) == 0xdc00) {
            add_utf8(to, 0x10000 + ((first & 0x3ff) << 10 | (unit & 0x3ff)));
            first = 0;
            continue;
        }
        if (first != 0)
            add_utf8(to, 0xfffd);
        first = (unit & 0xfc00) == 0xd800 ? unit : 0;
        if (first == 0)
            add_utf8(to, (unit & 0xfc00) == 0xdc00 ? 0xfffd : unit);
    }
    if (first != 0)
        add_utf8(to, 0xfffd);
}

enum status charset_plain(struct buf *text)
{
    const unsigned char *bytes = (const unsigned char *)text->data;
    int high = bytes == NULL ? -1 : high_byte(bytes, text->len);
    struct buf plain;

    if (high >= 0) {
        buf_init_secret(&plain, text->len * 2); /* two bytes become three at most */
        from_utf16(bytes, text->len, high, &plain);
        if (buf_failed(&plain)) {
            buf_wipe(&plain);
            return ST_NOMEM;
        }
        plain.cap = text->cap;
        buf_wipe(text);
        *text = plain;
    }
    if (text->data != NULL && text->len >= 3 && memcmp(text->data, mark, 3) == 0) {
        text->len -= 3;
        memmove(text->data, text->data + 3, text->len + 1);
    }
    return ST_OK;
}
