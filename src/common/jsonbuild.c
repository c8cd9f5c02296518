#include "common/jsonbuild.h"

#include "common/jsonpath.h"
#include "common/jsontext.h"

#include <inttypes.h>
#include <string.h>

enum { DEPTH_MAX = 64 }; /* the bits of jsonbuild.arrays */

/* Avoids printf, because a text may have millions of line breaks or quotes. */
static void add_escape(unsigned c, struct buf *out)
{
    static const char hex[] = "0123456789abcdef";
    const char escape[] = {'\\',       'u', hex[c >> 12], hex[c >> 8 & 15], hex[c >> 4 & 15],
                           hex[c & 15]};

    buf_add(out, escape, sizeof(escape));
}

static bool is_plain_ascii(unsigned char c)
{
    return c >= ' ' && c < 0x80 && c != '"' && c != '\\';
}

/* Returns how many leading bytes are ASCII that needs no escape. The inner loop has a fixed length
 * and no early exit, so that the compiler can test a whole block at once. */
static size_t plain_ascii_span(const char *bytes, size_t len)
{
    enum { BLOCK = 16 };
    size_t span = 0;

    for (; len - span >= BLOCK; span += BLOCK) {
        unsigned char plain = 0;

        for (size_t i = 0; i < BLOCK; i++)
            plain += is_plain_ascii((unsigned char)bytes[span + i]);
        if (plain < BLOCK)
            break;
    }
    while (span < len && is_plain_ascii((unsigned char)bytes[span]))
        span++;
    return span;
}

void jsonquote(const char *bytes, size_t len, struct buf *out)
{
    size_t copied = 0, i = 0;

    buf_add(out, "\"", 1);
    while ((i += plain_ascii_span(bytes + i, len - i)) < len) {
        unsigned char c = (unsigned char)bytes[i];
        size_t step = c < 0x80 ? c != 0 : jsontext_utf8(bytes + i, len - i);

        if (step > 0 && c >= 0x80) {
            i += step;
            continue;
        }
        buf_add(out, bytes + copied, i - copied);
        add_escape(step == 0 ? 0xfffdU : c, out);
        copied = ++i;
    }
    buf_add(out, bytes + copied, len - copied);
    buf_add(out, "\"", 1);
}

/* Appends a string with the short escapes that people expect to read. */
static void quote_text(const char *text, struct buf *out)
{
    static const char special[] = "\"\\\b\f\n\r\t", letters[] = "\"\\bfnrt";

    buf_add(out, "\"", 1);
    while (*text != '\0') {
        size_t plain = 0;
        const char *found;

        while ((unsigned char)text[plain] >= ' ' && text[plain] != '"' && text[plain] != '\\')
            plain++;
        buf_add(out, text, plain);
        text += plain;
        if (*text == '\0')
            break;
        found = strchr(special, *text);
        if (found != NULL)
            buf_add(out, (const char[]){'\\', letters[found - special]}, 2);
        else
            add_escape((unsigned char)*text, out);
        text++;
    }
    buf_add(out, "\"", 1);
}

struct jsonbuild jsonbuild_append(struct buf *out)
{
    return (struct jsonbuild){.out = out};
}

struct jsonbuild jsonbuild_new_object(struct buf *out)
{
    buf_reset(out, SIZE_MAX - 1);
    return jsonbuild_object(jsonbuild_append(out), NULL);
}

struct jsonbuild jsonbuild_new_array(struct buf *out)
{
    buf_reset(out, SIZE_MAX - 1);
    return jsonbuild_array(jsonbuild_append(out), NULL);
}

bool jsonbuild_is_empty(struct jsonbuild parent)
{
    const struct buf *out = parent.out;
    const char *last;

    if (buf_failed(out) || parent.depth == 0)
        return !buf_failed(out);
    last = out->data + out->len - parent.depth - 1;
    return *last == '{' || *last == '[';
}

struct buf *jsonbuild_begin(struct jsonbuild parent, const char *name)
{
    struct buf *out = parent.out;
    bool first = jsonbuild_is_empty(parent);

    if (buf_failed(out))
        return out;
    out->len -= (size_t)parent.depth;
    if (!first)
        buf_add(out, ",", 1);
    if (name != NULL) {
        jsonquote(name, strlen(name), out);
        buf_add(out, ":", 1);
    }
    return out;
}

void jsonbuild_end(struct jsonbuild parent)
{
    char closing[DEPTH_MAX];

    for (int i = 0; i < parent.depth; i++)
        closing[i] = (parent.arrays >> i & 1) != 0 ? ']' : '}';
    buf_add(parent.out, closing, (size_t)parent.depth);
}

static struct jsonbuild add_child(struct jsonbuild parent, const char *name, bool is_array)
{
    const struct jsonbuild child = {parent.out, parent.depth + 1, parent.arrays << 1 | is_array};

    if (child.depth > DEPTH_MAX) {
        parent.out->failed = true;
        return parent;
    }
    buf_text(jsonbuild_begin(parent, name), is_array ? "[" : "{");
    jsonbuild_end(child);
    return child;
}

struct jsonbuild jsonbuild_object(struct jsonbuild parent, const char *name)
{
    return add_child(parent, name, false);
}

struct jsonbuild jsonbuild_array(struct jsonbuild parent, const char *name)
{
    return add_child(parent, name, true);
}

void jsonbuild_text(struct jsonbuild parent, const char *name, const char *text)
{
    if (text == NULL) {
        jsonbuild_json(parent, name, NULL);
        return;
    }
    quote_text(text, jsonbuild_begin(parent, name));
    jsonbuild_end(parent);
}

void jsonbuild_bytes(struct jsonbuild parent, const char *name, const char *bytes, size_t len)
{
    jsonquote(bytes, len, jsonbuild_begin(parent, name));
    jsonbuild_end(parent);
}

void jsonbuild_encoded(struct jsonbuild parent, const char *name, enum encoding encoding,
                       const void *bytes, size_t len)
{
    buf_text(jsonbuild_begin(parent, name), "\"");
    encode(encoding, bytes, len, parent.out);
    buf_text(parent.out, "\"");
    jsonbuild_end(parent);
}

void jsonbuild_number(struct jsonbuild parent, const char *name, int64_t number)
{
    buf_format(jsonbuild_begin(parent, name), "%" PRId64, number);
    jsonbuild_end(parent);
}

void jsonbuild_real(struct jsonbuild parent, const char *name, double number)
{
    buf_format(jsonbuild_begin(parent, name), "%.17g", number);
    jsonbuild_end(parent);
}

void jsonbuild_bool(struct jsonbuild parent, const char *name, bool value)
{
    jsonbuild_json(parent, name, value ? "true" : "false");
}

void jsonbuild_json(struct jsonbuild parent, const char *name, const char *json)
{
    buf_text(jsonbuild_begin(parent, name), json != NULL ? json : "null");
    jsonbuild_end(parent);
}

void jsonbuild_compact(struct jsonbuild parent, const char *name, const char *json)
{
    jsonpath_compact(json, jsonbuild_begin(parent, name));
    jsonbuild_end(parent);
}

void jsonbuild_members(struct jsonbuild parent, const char *object, size_t len)
{
    if (len <= strlen("{}") || jsonpath_first(object) == NULL)
        return;
    buf_add(jsonbuild_begin(parent, NULL), object + 1, len - strlen("{}"));
    jsonbuild_end(parent);
}

void jsonbuild_undo(struct jsonbuild parent, size_t len)
{
    if (buf_failed(parent.out))
        return;
    parent.out->len = len - (size_t)parent.depth;
    jsonbuild_end(parent);
}
