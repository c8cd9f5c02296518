#include "common/jsonquote.h"

#include "common/jsontext.h"

/* Avoids printf, because a text may have millions of line breaks or quotes. */
static void add_escape(unsigned c, struct buf *out)
{
    static const char hex[] = "0123456789abcdef";
    const char escape[] = {'\\',       'u', hex[c >> 12], hex[c >> 8 & 15], hex[c >> 4 & 15],
                           hex[c & 15]};

    buf_add(out, escape, sizeof(escape));
}

void jsonquote(const char *text, size_t len, struct buf *out)
{
    size_t copied = 0, i = 0;

    buf_text(out, "\"");
    while (i < len) {
        unsigned char c = (unsigned char)text[i];
        size_t step = c < 0x80 ? c != 0 : jsontext_utf8(text + i, len - i);

        if (step > 0 && c >= ' ' && c != '"' && c != '\\') {
            i += step;
            continue;
        }
        buf_add(out, text + copied, i - copied);
        add_escape(step == 0 ? 0xfffdU : c, out);
        copied = ++i;
    }
    buf_add(out, text + copied, len - copied);
    buf_text(out, "\"");
}
