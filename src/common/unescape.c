#include "common/unescape.h"

#include "common/jsontext.h"

#include <ctype.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

static const struct {
    const char *name;
    unsigned short code;
} references[] = {
    {"amp", '&'},      {"lt", '<'},       {"gt", '>'},        {"quot", '"'},     {"apos", '\''},
    {"nbsp", 0xa0},    {"excl", '!'},     {"num", '#'},       {"dollar", '$'},   {"percnt", '%'},
    {"lpar", '('},     {"rpar", ')'},     {"ast", '*'},       {"plus", '+'},     {"comma", ','},
    {"period", '.'},   {"sol", '/'},      {"colon", ':'},     {"semi", ';'},     {"equals", '='},
    {"quest", '?'},    {"commat", '@'},   {"lbrack", '['},    {"bsol", '\\'},    {"rsqb", ']'},
    {"Hat", '^'},      {"lowbar", '_'},   {"grave", '`'},     {"lbrace", '{'},   {"vert", '|'},
    {"rcub", '}'},     {"ndash", 0x2013}, {"mdash", 0x2014},  {"lsquo", 0x2018}, {"rsquo", 0x2019},
    {"ldquo", 0x201c}, {"rdquo", 0x201d}, {"hellip", 0x2026},
};

/* Returns the code point for the text between & and the semicolon, 0 if there is none. */
static unsigned long reference_code(const char *name)
{
    if (name[0] == '#') {
        bool hex = name[1] == 'x' || name[1] == 'X';
        char *end;
        unsigned long code = strtoul(name + 1 + hex, &end, hex ? 16 : 10);

        return *end == '\0' && code <= 0x10ffff && (code < 0xd800 || code > 0xdfff) ? code : 0;
    }
    for (size_t i = 0; i < ARRAY_LEN(references); i++) {
        if (strcmp(name, references[i].name) == 0)
            return references[i].code;
    }
    return 0;
}

size_t unescape_html(const char *text, size_t len, struct unescaped *out)
{
    char name[UNESCAPE_MAX] = "";
    const char *end;
    unsigned long code;

    if (len == 0 || text[0] != '&')
        return 0;
    end = memchr(text, ';', len < UNESCAPE_MAX ? len : UNESCAPE_MAX);
    if (end == NULL)
        return 0;
    memcpy(name, text + 1, (size_t)(end - text) - 1);
    code = reference_code(name);
    if (code == 0)
        return 0;
    out->len = jsontext_encode(code == 0xa0 ? ' ' : code, out->bytes);
    return (size_t)(end - text) + 1;
}

/* Returns whether len bytes end with a pattern, in which H is any hex digit. */
static bool ends_like(const char *text, size_t len, const char *pattern)
{
    for (size_t n = strlen(pattern); n > 0; n--, len--) {
        if (len == 0 || (pattern[n - 1] == 'H' ? !isxdigit((unsigned char)text[len - 1])
                                               : text[len - 1] != pattern[n - 1]))
            return false;
    }
    return true;
}

static size_t last_reference(const char *text, size_t len, struct unescaped *out)
{
    for (size_t n = 2; n <= len && n <= UNESCAPE_MAX; n++) {
        if (text[len - n] == '&')
            return unescape_html(text + len - n, n, out) == n ? n : 0;
    }
    return 0;
}

static bool is_high_surrogate(const char *escape)
{
    return strchr("dD", escape[2]) != NULL && strchr("89abAB", escape[3]) != NULL;
}

/* The first half of a surrogate pair is no escape by itself. */
static size_t last_json_escape(const char *text, size_t len, struct unescaped *out)
{
    size_t n = 0, used = 0;

    if (ends_like(text, len, "\\uHHHH\\uHHHH") && is_high_surrogate(text + len - 12))
        n = 12;
    else if (ends_like(text, len, "\\uHHHH") && !is_high_surrogate(text + len - 6))
        n = 6;
    else if (len >= 2 && text[len - 2] == '\\' && strchr("\"\\/bfnrt", text[len - 1]) != NULL)
        n = 2;
    if (n > 0)
        out->len = jsontext_decode(text + len - n, n, out->bytes, &used);
    return used == n ? n : 0;
}

/* A quick test that spares ordinary text the patterns below. Each of their escapes has a backslash
 * or a percent sign in its last six bytes, before the final one. len is at least 2. */
static bool may_end_with_escape(const char *text, size_t len)
{
    for (size_t i = len > strlen("\\uHHHH") ? len - strlen("\\uHHHH") : 0; i < len - 1; i++) {
        if (text[i] == '\\' || text[i] == '%')
            return true;
    }
    return false;
}

size_t unescape_last(const char *text, size_t len, struct unescaped *out)
{
    if (len < 2)
        return 0;
    if (text[len - 1] == ';')
        return last_reference(text, len, out);
    if (!may_end_with_escape(text, len))
        return 0;
    if (ends_like(text, len, "%HH") || ends_like(text, len, "\\xHH")) {
        const char digits[] = {text[len - 2], text[len - 1], '\0'};

        *out = (struct unescaped){{(char)strtoul(digits, NULL, 16)}, 1};
        return text[len - 3] == '%' ? 3 : 4;
    }
    if (ends_like(text, len, "\\'")) { /* as Python, PHP and Ruby quote */
        *out = (struct unescaped){"'", 1};
        return 2;
    }
    return last_json_escape(text, len, out);
}
