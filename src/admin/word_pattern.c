#include "admin/word_pattern.h"

#include <locale.h>
#include <string.h>
#include <wctype.h>

enum { PATTERN_MAX = 1 << 18 };

/* The characters that continue a word. Writing systems without spaces, such as Chinese, are left
 * out, because their text may directly adjoin a word. */
#define ALNUM "a-z0-9\\u00c0-\\u0dff\\u1e00-\\u1fff"
/* An escaped delimiter (\n, \000, \u003c, %20) ends in a letter or digit, but still ends a word. */
#define DELIMITER_HEX "(?:[01][0-9a-f]|2[0-689acf]|3[a-f]|5[b-d]|7[b-d])"
#define ESCAPED_DELIMITER                                                                          \
    "\\\\[nrtfb]|\\\\000|\\\\u20[0-9a-f]{2}|(?:\\\\u00|%(?:25)?)" DELIMITER_HEX
#define DOT "(?:\\.|%(?:25)?2e)"

static const char before_address[] =
    "(?:^|[^" ALNUM "_+.'-]|\\.\\.|" ESCAPED_DELIMITER ")(?:[.']|%27|\\\\u0027)?";
static const char after_address[] = "(?![" ALNUM "]|" DOT "[" ALNUM "]|-[a-z0-9-]+" DOT "[a-z])";
static const char before_word[] = "^|[^" ALNUM "_]|" ESCAPED_DELIMITER;
static const char after_word[] = "(?![" ALNUM "_])";
/* A number does not match within a time, a date or a decimal. */
static const char before_number[] = "^|[^" ALNUM "_.:-]|[^0-9][.:-]|" ESCAPED_DELIMITER;
static const char after_number[] = "(?![" ALNUM "_]|[.:-][0-9])";

bool word_is_address(const char *word)
{
    const char *at = strrchr(word, '@');

    return at != NULL && at != word && at[1] != '\0' && strlen(word) <= WORD_MAX;
}

/* Decodes one character. Invalid UTF-8 gives an arbitrary result; the database rejects such a word.
 */
static unsigned next_code(const char **text)
{
    unsigned code = (unsigned char)*(*text)++;
    int more = (code >= 0xc0) + (code >= 0xe0) + (code >= 0xf0);

    if (more > 0)
        code &= 0x3fU >> more;
    for (; more > 0 && (**text & 0xc0) == 0x80; more--)
        code = code << 6 | (*(*text)++ & 0x3f);
    return code;
}

static void add_escaped_byte(struct buf *out, unsigned byte)
{
    buf_format(out, "(?:%%(?:25)?%02x|\\\\%03o)", byte, byte);
}

static void add_escaped_utf8(struct buf *out, unsigned code)
{
    int more = 1 + (code >= 0x800) + (code >= 0x10000);

    add_escaped_byte(out, (0xff80U >> more & 0xff) | code >> 6 * more);
    while (more-- > 0)
        add_escaped_byte(out, 0x80 | (code >> 6 * more & 0x3f));
}

static void add_spellings(struct buf *out, unsigned code)
{
    if (code < 0x80 && iswalnum(code)) {
        buf_format(out, "%c|%%%02x", (int)code, code);
        return;
    }
    buf_format(out, "\\\\*\\U%08x|\\\\+u%04x|&#0?%u;|&#x%x;", code, code, code, code);
    buf_text(out, code < ' ' ? "|\\\\+[nrtfb]" : code == ' ' ? "|\\+" : "");
    if (code < 0x100) { /* ASCII or Latin-1 */
        buf_text(out, "|");
        add_escaped_byte(out, code);
    }
    if (code >= 0x80) {
        buf_text(out, "|");
        add_escaped_utf8(out, code);
    }
}

/* Appends a pattern for the word with both cases of each letter. Case-insensitive matching is not
 * enough: the database's locale may fold only ASCII, and no locale folds an escaped letter. */
static void add_word(struct buf *out, const char *word, bool encoded_at)
{
    locale_t unicode = newlocale(LC_CTYPE_MASK, "C.UTF-8", NULL);

    if (unicode == NULL) /* as on CentOS 7 */
        unicode = newlocale(LC_CTYPE_MASK, "en_US.UTF-8", NULL);
    while (*word != '\0') {
        unsigned code = next_code(&word), other = code;

        if (unicode != NULL)
            other =
                iswupper_l(code, unicode) ? towlower_l(code, unicode) : towupper_l(code, unicode);
        buf_text(out, "(?:");
        if (code == '@' && encoded_at)
            add_escaped_byte(out, code);
        else
            add_spellings(out, code);
        if (other != code) {
            buf_text(out, "|");
            add_spellings(out, other);
        }
        buf_text(out, ")");
    }
    if (unicode != NULL)
        freelocale(unicode);
}

static void add_delimited(struct buf *out, const char *word)
{
    bool address = word_is_address(word), number = word[strspn(word, "0123456789")] == '\0';

    buf_format(out, "(?:(%s)", address ? before_address : number ? before_number : before_word);
    add_word(out, word, false);
    if (address) { /* where @ is percent-encoded, + is a space */
        buf_text(out, "|(\\+)");
        add_word(out, word, true);
    }
    buf_format(out, ")%s", address ? after_address : number ? after_number : after_word);
}

enum status word_pattern_init(struct word_pattern *pattern, const char *word)
{
    pattern->anywhere = BUF(PATTERN_MAX);
    pattern->delimited = BUF(PATTERN_MAX);
    if (strlen(word) > WORD_MAX)
        return ST_TOO_LARGE;
    add_word(&pattern->anywhere, word, false);
    add_delimited(&pattern->delimited, word);
    return buf_failed(&pattern->anywhere) || buf_failed(&pattern->delimited) ? ST_NOMEM : ST_OK;
}

enum status word_pattern_init_ids(struct word_pattern *pattern, const char *const *ids,
                                  size_t count)
{
    pattern->anywhere = BUF(PATTERN_MAX);
    pattern->delimited = BUF(PATTERN_MAX);
    for (size_t i = 0; i < count; i++) {
        buf_text(&pattern->anywhere, i == 0 ? "(?:" : "|");
        add_word(&pattern->anywhere, ids[i], false);
    }
    buf_text(&pattern->anywhere, ")");
    TRY(buf_status(&pattern->anywhere, ST_TOO_LARGE));
    buf_format(&pattern->delimited, "(%s)%s%s", before_word, pattern->anywhere.data, after_word);
    return buf_status(&pattern->delimited, ST_TOO_LARGE);
}

void word_pattern_release(struct word_pattern *pattern)
{
    buf_release(&pattern->anywhere);
    buf_release(&pattern->delimited);
}
