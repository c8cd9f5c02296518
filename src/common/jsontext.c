#include "common/jsontext.h"

#include "jsontoken.h"

#include <stdbool.h>
#include <string.h>

/* PostgreSQL's numeric holds 131,072 digits before the point and 16,383 after it (documentation,
 * table 8.2). The margin is for zeros that numeric counts and this file does not. */
enum { NUMERIC_WHOLE_MAX = 131000, NUMERIC_FRACTION_MAX = 16383, EXPONENT_MAX = 1000000 };

/* jsonb writes a number with an exponent out in full: many of them would make a text that is too
 * long for any statement. So there is a limit for the digits of one number, and a limit for the sum
 * over all numbers with more than EXPANDED_USUAL digits. */
enum { EXPANDED_MAX = 400, EXPANDED_USUAL = 20, EXPANDED_ALL_MAX = 40000000 };

/* Returns the byte at a distance from the scan, or a NUL at the end: a NUL in the text is no token
 * either. */
static unsigned char peek(const struct scan *s, size_t ahead)
{
    return s->at + ahead < s->len ? (unsigned char)s->text[s->at + ahead] : 0;
}

static bool is_digit(unsigned char c)
{
    return c >= '0' && c <= '9';
}

/* Puts the replacement over len bytes at a place, padded with blanks, in a copy of the text. */
static void replace(struct scan *s, size_t where, size_t len, const char *with)
{
    if (s->fixed == NULL)
        return;
    if (s->fixed->len == 0)
        buf_add(s->fixed, s->text, s->len);
    if (buf_failed(s->fixed))
        return;
    memset(s->fixed->data + where, ' ', len);
    memcpy(s->fixed->data + where, with, strlen(with));
}

/* Returns whether there is a byte at a place, from low to high. */
static bool within(const char *text, size_t len, size_t at, unsigned low, unsigned high)
{
    return at < len && (unsigned char)text[at] >= low && (unsigned char)text[at] <= high;
}

size_t jsontext_utf8(const char *text, size_t len)
{
    unsigned char c = len == 0 ? 0x80 : (unsigned char)text[0];
    unsigned low = 0x80, high = 0xbf;
    size_t want;

    if (c < 0x80)
        return 1;
    if (c < 0xc2 || c > 0xf4)
        return 0;
    want = c <= 0xdf ? 2 : c <= 0xef ? 3 : 4;
    if (c == 0xe0)
        low = 0xa0; /* no overlong form */
    else if (c == 0xed)
        high = 0x9f; /* no surrogate */
    else if (c == 0xf0)
        low = 0x90;
    else if (c == 0xf4)
        high = 0x8f; /* nothing above U+10FFFF */
    if (!within(text, len, 1, low, high))
        return 0;
    for (size_t i = 2; i < want; i++) {
        if (!within(text, len, i, 0x80, 0xbf))
            return 0;
    }
    return want;
}

size_t jsontext_utf8_prefix(const char *text, size_t len)
{
    size_t at = 0, step;

    while (at < len && (step = jsontext_utf8(text + at, len - at)) > 0)
        at += step;
    return at;
}

/* Returns the value of the \uXXXX at the given distance, -1 when there is none. */
static long unicode_escape(const struct scan *s, size_t ahead)
{
    long value = 0;

    if (peek(s, ahead) != '\\' || peek(s, ahead + 1) != 'u')
        return -1;
    for (size_t i = 2; i < 6; i++) {
        unsigned char c = peek(s, ahead + i);

        if (is_digit(c))
            value = value * 16 + c - '0';
        else if ((c | 0x20) >= 'a' && (c | 0x20) <= 'f')
            value = value * 16 + (c | 0x20) - 'a' + 10;
        else
            return -1;
    }
    return value;
}

/* Returns the length of the escape at the scan, 0 when malformed. */
static size_t escape(struct scan *s)
{
    long value, next;

    if (peek(s, 1) != 'u')
        return peek(s, 1) != 0 && strchr("\"\\/bfnrt", peek(s, 1)) != NULL ? 2 : 0;
    value = unicode_escape(s, 0);
    if (value < 0)
        return 0;
    if (value >= 0xd800 && value <= 0xdbff) {
        next = unicode_escape(s, 6);
        if (next >= 0xdc00 && next <= 0xdfff)
            return 12;
    }
    if (value == 0 || (value >= 0xd800 && value <= 0xdfff))
        replace(s, s->at, 6, "\\ufffd");
    return 6;
}

size_t jsontext_encode(unsigned long c, char bytes[4])
{
    static const unsigned char lead[] = {0, 0, 0xc0, 0xe0, 0xf0};
    size_t len = c < 0x80 ? 1 : c < 0x800 ? 2 : c < 0x10000 ? 3 : 4;

    for (size_t i = len; i-- > 1; c >>= 6)
        bytes[i] = (char)(0x80 | (c & 0x3f));
    bytes[0] = (char)(lead[len] | c);
    return len;
}

size_t jsontext_decode(const char *text, size_t len, char bytes[4], size_t *used)
{
    static const char letters[] = "\"\\/bfnrt", meanings[] = "\"\\/\b\f\n\r\t";
    struct scan s = {.text = text, .len = len};
    size_t escaped = text[0] == '\\' ? escape(&s) : 0;
    long c;

    *used = escaped == 0 ? 1 : escaped;
    if (escaped <= 2) {
        bytes[0] = *(escaped == 0 ? text : meanings + (strchr(letters, text[1]) - letters));
        return 1;
    }
    c = unicode_escape(&s, 0);
    if (escaped == 12)
        c = 0x10000 + ((c & 0x3ff) << 10 | (unicode_escape(&s, 6) & 0x3ff));
    else if (c == 0 || (c >= 0xd800 && c <= 0xdfff))
        c = 0xfffd;
    return jsontext_encode((unsigned long)c, bytes);
}

static bool string(struct scan *s)
{
    size_t step;

    s->at++;
    for (;;) {
        if (peek(s, 0) < 0x80)
            s->at = (size_t)(jsontoken_skip_plain(s->text + s->at, s->text + s->len) - s->text);
        if (peek(s, 0) == '"')
            break;
        if (peek(s, 0) < 0x20)
            return false; /* a raw control character, or the end */
        step = peek(s, 0) == '\\' ? escape(s) : jsontext_utf8(s->text + s->at, s->len - s->at);
        if (step == 0)
            return false;
        s->at += step;
    }
    s->at++;
    return true;
}

static size_t scan_digits(struct scan *s)
{
    size_t from = s->at;

    while (is_digit(peek(s, 0)))
        s->at++;
    return s->at - from;
}

/* Reads the exponent at the scan, 0 when there is none. Digits after a value of EXPONENT_MAX or
 * more are skipped. */
static bool exponent(struct scan *s, long *value)
{
    bool minus;

    *value = 0;
    if ((peek(s, 0) | 0x20) != 'e')
        return true;
    s->at++;
    minus = peek(s, 0) == '-';
    if (minus || peek(s, 0) == '+')
        s->at++;
    if (!is_digit(peek(s, 0)))
        return false;
    for (; is_digit(peek(s, 0)); s->at++) {
        if (*value < EXPONENT_MAX)
            *value = *value * 10 + peek(s, 0) - '0';
    }
    if (minus)
        *value = -*value;
    return true;
}

/* Returns whether jsonb holds a number with so many digits before and after the point. */
static bool number_fits(struct scan *s, size_t whole, size_t fraction, bool expanded)
{
    if (!expanded)
        return whole <= NUMERIC_WHOLE_MAX && fraction <= NUMERIC_FRACTION_MAX;
    if (whole > EXPANDED_MAX || fraction > EXPANDED_MAX)
        return false;
    if (whole + fraction <= EXPANDED_USUAL)
        return true;
    s->expanded += whole + fraction;
    return s->expanded <= EXPANDED_ALL_MAX;
}

static bool scan_number(struct scan *s)
{
    size_t from = s->at, whole, fraction = 0;
    long exp;

    if (peek(s, 0) == '-')
        s->at++;
    whole = scan_digits(s);
    if (whole == 0 || (whole > 1 && s->text[s->at - whole] == '0'))
        return false;
    if (peek(s, 0) == '.') {
        s->at++;
        fraction = scan_digits(s);
        if (fraction == 0)
            return false;
    }
    if (!exponent(s, &exp))
        return false;
    if (exp > 0)
        whole += (size_t)exp;
    else
        fraction += (size_t)-exp;
    if (!number_fits(s, whole, fraction, exp != 0))
        replace(s, from, s->at - from, "null");
    return true;
}

static inline bool literal(struct scan *s, const char *word)
{
    size_t len = strlen(word);

    if (s->len - s->at < len || memcmp(s->text + s->at, word, len) != 0)
        return false;
    s->at += len;
    return true;
}

/* Returns whether the value ends here: "1true" is not 1 and true. */
static bool scan_ended(const struct scan *s)
{
    unsigned char c = peek(s, 0);

    return c == ',' || c == ':' || s->at == s->len || (c != 0 && strchr(" \t\r\n]}", c) != NULL);
}

bool jsontoken_read(struct scan *s)
{
    unsigned char c = peek(s, 0);

    if (c == '"')
        return string(s);
    if (c == '-' || is_digit(c))
        return scan_number(s);
    return literal(s, "true") || literal(s, "false") || literal(s, "null");
}

enum status jsontext_check(const char *text, size_t len, struct buf *fixed)
{
    struct scan s = {.text = text, .len = len, .fixed = fixed};
    char before = 0; /* first byte of the last token */

    while (s.at < s.len) {
        switch (text[s.at]) {
        case ' ':
        case '\t':
        case '\r':
        case '\n':
            s.at++;
            break;
        case ']':
        case '}':
            if (before == ',')
                return ST_JSON;
            /* fall through */
        case '[':
        case '{':
        case ',':
        case ':':
            before = text[s.at++];
            break;
        default:
            before = text[s.at];
            if (!jsontoken_read(&s) || !scan_ended(&s))
                return ST_JSON;
        }
    }
    return fixed != NULL && buf_failed(fixed) ? ST_NOMEM : ST_OK;
}

const char *jsontext_begin(const char *text)
{
    return *text > ' ' ? text : text + strspn(text, " \t\r\n");
}

/* Returns the next string, bracket or brace, or the end. */
static const char *next_structure(const char *text)
{
    static const bool stops[256] = {
        ['\0'] = 1, ['"'] = 1, ['{'] = 1, ['}'] = 1, ['['] = 1, [']'] = 1};

    while (!stops[(unsigned char)*text])
        text++;
    return text;
}

/* A quotation mark ends the string unless an odd number of backslashes precedes it. */
static inline const char *skip_string(const char *text)
{
    for (const char *quote = text; (quote = strchr(quote + 1, '"')) != NULL;) {
        const char *run = quote;

        while (run[-1] == '\\')
            run--;
        if ((quote - run) % 2 == 0)
            return quote + 1;
    }
    return text + strlen(text);
}

const char *jsontext_skip(const char *text)
{
    int depth = 0;

    text = jsontext_begin(text);
    if (*text != '"' && *text != '{' && *text != '[')
        return text + strcspn(text, " \t\r\n,:]}");
    do {
        if (*text == '"') {
            text = skip_string(text);
        } else {
            depth += *text == '{' || *text == '[' ? 1 : -1;
            text++;
        }
    } while (depth > 0 && *(text = next_structure(text)) != '\0');
    return text;
}

const char *jsontext_member(const char *text, const char *name)
{
    size_t len = strlen(name);
    const char *key;

    text = jsontext_begin(text);
    while (*text == '{' || *text == ',') {
        key = jsontext_begin(text + 1);
        if (*key != '"')
            return NULL;
        text = jsontext_begin(skip_string(key));
        if (*text == ':')
            text = jsontext_begin(text + 1);
        if (strncmp(key + 1, name, len) == 0 && key[len + 1] == '"')
            return text;
        text = jsontext_begin(jsontext_skip(text));
    }
    return NULL;
}

bool jsontext_is_structure(const char *text)
{
    const size_t len = strlen(JSONTEXT_MARK);
    const char first = *jsontext_begin(strncmp(text, JSONTEXT_MARK, len) == 0 ? text + len : text);

    return first == '{' || first == '[';
}

size_t jsontext_mark_len(const char *text)
{
    return *text == *JSONTEXT_MARK && jsontext_is_structure(text) ? strlen(JSONTEXT_MARK) : 0;
}
