#include "common/pem.h"

#include "common/charset.h"
#include "common/encode.h"
#include "common/pubkey.h"

#include <ctype.h>
#include <openssl/evp.h>
#include <stdint.h>
#include <string.h>
#include <strings.h>

#define BASE64 "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/"
#define BLANKS " \t\r\n"
#define QUOTES "\"'`"

#define BEGIN_IN_BASE64 "LS0tLS1CRUdJTi"

enum {
    LINE_BYTES = 48, /* that one line of PEM encodes */
    DER_HEAD = 32,   /* bytes within which every key and certificate has an INTEGER or an OID */
    BARE_MIN = 56,   /* characters of bare base64 before its first line break */
    RAW_BASE64 = 43, /* characters of a raw key, without padding */
    RAW_HEX = 2 * PUBKEY_PLAIN_LEN
};

static const char begin_line[] = "-----BEGIN ", end_line[] = "-----END ", key_prefix[] = "whpk_";

static bool begins(const char *text, const char *with)
{
    return strncasecmp(text, with, strlen(with)) == 0;
}

void pem_write(const char *label, const void *der, size_t len, struct buf *out)
{
    buf_format(out, "%s%s-----\n", begin_line, label);
    for (size_t at = 0; at < len; at += LINE_BYTES) {
        encode(ENCODE_BASE64, (const char *)der + at, len - at < LINE_BYTES ? len - at : LINE_BYTES,
               out);
        buf_text(out, "\n");
    }
    buf_format(out, "%s%s-----\n", end_line, label);
}

/* A text may also begin with the tag of a SEQUENCE, the digit 0, but has no control characters. */
static bool is_der(const struct buf *bytes)
{
    size_t head = bytes->len < DER_HEAD ? bytes->len : DER_HEAD;

    return head > 1 && bytes->data[0] == '0' && bytes->data[1] != '\0' &&
           (memchr(bytes->data, V_ASN1_INTEGER, head) != NULL ||
            memchr(bytes->data, V_ASN1_OBJECT, head) != NULL);
}

enum status pem_from_file(struct buf *bytes)
{
    struct buf text;

    if (!is_der(bytes))
        return charset_plain(bytes);
    buf_init_secret(&text, SIZE_MAX - 1);
    pem_write("DER", bytes->data, bytes->len, &text);
    buf_wipe(bytes);
    *bytes = text;
    return buf_status(bytes, ST_NOMEM);
}

bool pem_is_in(const char *text)
{
    return strstr(text, begin_line) != NULL;
}

size_t pem_span(const char *text)
{
    const char *end =
        begins(text + strspn(text, QUOTES), begin_line) ? strstr(text, end_line) : NULL;

    return end == NULL ? 0 : (size_t)(end - text) + strcspn(end, "\r\n");
}

/* Returns the length of a quotation mark, or of what joins two string literals, such as " + ". */
static size_t quotes_len(const char *text)
{
    size_t gap = strspn(text + 1, BLANKS "+.,");

    return text[1 + gap] != '\0' && strchr(QUOTES, text[1 + gap]) != NULL ? gap + 2 : 1;
}

/* Returns the plain character that begins a text, and sets *len to the bytes that spell it. A value
 * that went through several programs may have several backslashes in an escape. */
static char plain_character(const char *text, size_t *len)
{
    size_t slashes = *text == '\\' ? strspn(text, "\\") : 0;

    *len = 1;
    if (slashes > 0) {
        *len = slashes + (text[slashes] != '\0' && strchr("nrt", text[slashes]) != NULL);
        return *len > slashes ? '\n' : '\0';
    }
    if (strchr(QUOTES, *text) != NULL) {
        *len = quotes_len(text);
        return '\n';
    }
    if (strncmp(text, "\xc2\xa0", 2) == 0 || strncmp(text, "\xef\xbb\xbf", 3) == 0) {
        *len = *text == '\xc2' ? 2 : 3; /* a no-break space; the mark of an appended file */
        return ' ';
    }
    return *text == '\r' ? '\n' : *text;
}

/* Copies a text without its comments, escapes and quotes. Returns the new length. */
static size_t copy_plain(const char *text, char *to)
{
    bool line_begins = true;
    size_t made = 0, len;

    for (; *text != '\0'; text += len) {
        if (line_begins && (*text == '#' || *text == ';' || strncmp(text, "// ", 3) == 0)) {
            len = strcspn(text, "\r\n");
            continue;
        }
        to[made] = plain_character(text, &len);
        line_begins =
            *text == '\n' || *text == '\r' || (line_begins && isblank((unsigned char)to[made]));
        made += to[made] != '\0';
    }
    return made;
}

void pem_open(struct pem *p, const char *text)
{
    char *to;

    *p = (struct pem){.at = ""};
    buf_init_secret(&p->bytes, SIZE_MAX - 1);
    buf_init_secret(&p->text, SIZE_MAX - 1);
    to = buf_space(&p->text, strlen(text) + 1);
    if (to == NULL) {
        buf_starve(&p->bytes);
        return;
    }
    buf_grew(&p->text, copy_plain(text, to));
    p->at = p->text.data;
}

void pem_close(struct pem *p)
{
    buf_wipe(&p->bytes);
    buf_wipe(&p->text);
}

static bool fail(struct pem *p, const char *problem)
{
    if (p->problem == NULL)
        p->problem = problem;
    return false;
}

/* Decodes the base64 from p->at to end, ignoring blanks and padding. A single character that is
 * left over yields nothing, and shows as DER that is too short. */
static bool decode_up_to(struct pem *p, const char *end)
{
    unsigned char group[4], bytes[3];
    size_t filled = 0;

    for (; p->at < end; p->at++) {
        if (strchr(BLANKS "=", *p->at) == NULL)
            group[filled++] = (unsigned char)*p->at;
        if (filled == sizeof(group) || (filled > 1 && (*p->at == '=' || p->at + 1 == end))) {
            memset(group + filled, 'A', sizeof(group) - filled);
            if (EVP_DecodeBlock(bytes, group, sizeof(group)) == sizeof(bytes))
                buf_add(&p->bytes, bytes, filled - 1);
            filled = 0;
        }
    }
    return !buf_failed(&p->bytes);
}

/* Returns whether a BEGIN or END line, with any number of dashes, begins a text. */
static bool is_boundary(const char *text, const char *word)
{
    return *text == '-' && begins(text + strspn(text, "-"), word);
}

/* Reads a BEGIN or END line. */
static void read_label(struct pem *p, char label[PEM_LABEL_MAX + 1])
{
    size_t len = 0;

    p->at += strspn(p->at, "-");
    p->at += strcspn(p->at, " ") + 1;
    for (; len < PEM_LABEL_MAX && (isalnum((unsigned char)*p->at) || *p->at == ' '); p->at++)
        label[len++] = (char)toupper((unsigned char)*p->at);
    label[len] = '\0';
    if (!is_boundary(p->at, "BEGIN ")) /* of a file that was appended without a line break */
        p->at += strspn(p->at, "-");
}

static bool read_armored(struct pem *p)
{
    char label[PEM_LABEL_MAX + 1];
    const char *end;

    read_label(p, p->label);
    if (begins(p->label, "PGP "))
        return fail(p, "has a PGP key, which is not supported: use a key in PEM or DER");
    p->encrypted = begins(p->at + strspn(p->at, BLANKS), "Proc-Type:");
    end = p->encrypted ? strstr(p->at, end_line) : p->at + strspn(p->at, BASE64 BLANKS "=");
    if (end == NULL || *end == '\0' || is_boundary(end, "BEGIN ")) {
        p->at = end != NULL ? end : p->at;
        return fail(p, "has a truncated block, without an END line: copy all of it");
    }
    if (!is_boundary(end, "END "))
        return fail(p, "has a block with a character that is not base64: copy it again");
    if (!p->encrypted && !decode_up_to(p, end))
        return false;
    p->at = end;
    read_label(p, label);
    return true;
}

/* Returns whether a text begins with the base64 of a SEQUENCE that is long enough for a key. */
static bool is_bare(const char *text)
{
    return *text == 'M' && strspn(text, BASE64) >= BARE_MIN;
}

/* Returns how many characters of base64 encode the SEQUENCE that begins a text. */
static size_t bare_len(const char *text)
{
    unsigned char head[6] = {0};
    size_t count, len = 0;

    (void)EVP_DecodeBlock(head, (const unsigned char *)text, 8);
    count = head[1] > 0x80 && head[1] <= 0x83 ? head[1] & 0x7fU : 0;
    for (size_t i = 0; i < count; i++)
        len = len << 8 | head[2 + i];
    return ((2 + count + (count == 0 ? head[1] : len)) * 4 + 2) / 3;
}

/* Without an END line, only the length in the DER tells where a block of several lines ends. */
static bool read_bare(struct pem *p)
{
    const char *end = p->at;

    for (size_t left = bare_len(end), word; left > 0; left -= word < left ? word : left) {
        end += strspn(end, BLANKS);
        word = strspn(end, BASE64);
        if (word == 0)
            break;
        end += word;
    }
    return decode_up_to(p, end + strspn(end, "="));
}

/* Reads a word of len characters as a raw key, in hex or base64. */
static bool read_raw(struct pem *p, size_t len)
{
    unsigned char key[PUBKEY_PLAIN_LEN];
    size_t made;

    p->raw = true;
    if (strspn(p->at, BASE64) == RAW_BASE64)
        return decode_up_to(p, p->at + len);
    if (len != RAW_HEX || !decode(ENCODE_HEX_EITHER, p->at, len, key, sizeof(key), &made))
        return fail(p, "has base64 or hex that is not a whole key or certificate: copy all of it");
    buf_add(&p->bytes, key, made);
    p->at += len;
    return !buf_failed(&p->bytes);
}

/* Returns the length of a line that has only one long word of base64 or hex; else 0. */
static size_t lone_word(const char *text)
{
    size_t word = strspn(text, BASE64), len = word + strspn(text + word, "=");
    char next = text[len + strspn(text + len, " \t")];
    bool has_digit = strcspn(text, "0123456789+/=\n") < len;

    return word >= PUBKEY_PLAIN_LEN && has_digit && (next == '\n' || next == '\0') ? len : 0;
}

/* Names an encoding that is not read, so that it is not taken for damage or for an explanation.
 * NULL: the text begins with none. */
static const char *other_encoding(const char *text)
{
    const char *after = text + strspn(text, BASE64);
    size_t hex = strspn(text, "0123456789abcdefABCDEF");

    if (begins(text, BEGIN_IN_BASE64))
        return "has PEM that was encoded in base64 again: decode it with base64 -d";
    if (begins(text, "30") && hex > RAW_HEX && text + hex == after)
        return "has DER in hex: convert it with xxd -r -p";
    if (*text == 'M' && isupper((unsigned char)text[1]) && strspn(text, BASE64 "-_") >= BARE_MIN &&
        (*after == '_' || (*after == '-' && !begins(after, "-----"))))
        return "has base64url: replace - with +, and _ with /";
    return NULL;
}

/* Names what is left of a block at the beginning of a text; NULL if it is none. */
static const char *remains(const char *text)
{
    if (is_boundary(text, "END "))
        return "has a truncated block, without a BEGIN line: copy all of it";
    if (begins(text, "ssh-rsa ") || begins(text, "ssh-ed25519 ") || begins(text, "ecdsa-sha2-") ||
        begins(text, "BEGIN SSH2 "))
        return "has a key in SSH's format: convert it with ssh-keygen -e -m PKCS8";
    if (begins(text, "BEGIN PUBLIC KEY") || begins(text, "BEGIN CERTIFICATE"))
        return "has a BEGIN line without its dashes, which a word processor may replace";
    return is_bare(text) || begins(text, key_prefix)
               ? "has a key or certificate after other text, such as NAME=: remove that"
               : NULL;
}

/* Skips to the end of the line, or to a BEGIN line within it. The remains of a block are a problem,
 * so that no key is mistaken for an explanation. */
static void skip_prose(struct pem *p)
{
    p->has_prose = true;
    p->lacks_begin = !p->wary && is_boundary(p->at, "END ");
    while (*p->at != '\0' && *p->at != '\n' && !is_boundary(p->at, "BEGIN ")) {
        size_t word = strspn(p->at, *p->at == '-' ? "-" : BASE64);

        if (!p->wary)
            (void)fail(p, remains(p->at));
        p->at += word > 0 ? word : 1;
    }
}

/* Returns false unless a block without BEGIN and END lines is next. */
static bool read_unarmored(struct pem *p)
{
    if (other_encoding(p->at) != NULL)
        return fail(p, other_encoding(p->at));
    if (is_bare(p->at))
        return read_bare(p);
    return lone_word(p->at) > 0 && read_raw(p, lone_word(p->at));
}

bool pem_next(struct pem *p)
{
    bool found = false;

    p->bytes.len = 0;
    p->label[0] = '\0';
    p->problem = NULL;
    p->raw = p->encrypted = p->lacks_begin = false;
    while (!found && !buf_failed(&p->bytes) && *(p->at += strspn(p->at, BLANKS ",")) != '\0') {
        const bool marked = begins(p->at, key_prefix);

        p->at += marked ? strlen(key_prefix) : 0;
        if (is_boundary(p->at, "BEGIN "))
            found = read_armored(p);
        else if (!(found = (marked || !p->wary) && read_unarmored(p)))
            skip_prose(p);
        found |= p->problem != NULL;
    }
    p->wary |= p->problem != NULL;
    return found && !buf_failed(&p->bytes);
}
