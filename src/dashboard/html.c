#include "html.h"

#include "common/digest.h"
#include "common/encode.h"
#include "common/text.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
    TEXT_MAX = 300, /* characters shown of an untrusted text */
    TEXT_BYTES = TEXT_MAX * 4 + 8,
    LONG_WORD = 30 /* characters that may not fit a phone's line */
};

#define ID_CHARACTERS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_"

extern const char style_css[];

void html_begin(struct buf *page, const char *title, int seconds)
{
    buf_text(page, "<!DOCTYPE html>\n<html lang=\"en\">\n<head>\n<meta charset=\"utf-8\">\n"
                   "<meta name=\"viewport\" content=\"width=device-width, initial-scale=1\">\n"
                   "<meta name=\"robots\" content=\"noindex\">\n");
    if (seconds > 0)
        buf_format(page, "<meta http-equiv=\"refresh\" content=\"%d\">\n", seconds);
    buf_text(page, "<title>");
    html_plain(page, title);
    buf_format(page, "</title>\n<style>%s</style>\n</head>\n<body>\n", style_css);
}

void html_end(struct buf *page)
{
    buf_text(page, "</main>\n</body>\n</html>\n");
}

void html_policy(struct buf *headers)
{
    unsigned char digest[DIGEST_MAX];

    buf_text(headers, "Content-Security-Policy: default-src 'none'; form-action 'self'; "
                      "base-uri 'none'; frame-ancestors 'none'");
    if (digest_plain(DIGEST_SHA256, style_css, strlen(style_css), digest) == ST_OK) {
        buf_text(headers, "; style-src 'sha256-");
        encode(ENCODE_BASE64, digest, digest_len(DIGEST_SHA256), headers);
        buf_text(headers, "'");
    }
    buf_text(headers, "\r\n");
}

void html_value(struct buf *page, const char *text)
{
    for (; text != NULL && *text != '\0'; text++) {
        switch (*text) {
        case '&':
            buf_text(page, "&amp;");
            break;
        case '<':
            buf_text(page, "&lt;");
            break;
        case '>':
            buf_text(page, "&gt;");
            break;
        case '"':
            buf_text(page, "&quot;");
            break;
        case '\'':
            buf_text(page, "&#39;");
            break;
        default:
            buf_add(page, text, 1);
        }
    }
}

void html_plain(struct buf *page, const char *text)
{
    char clean[TEXT_BYTES];

    if (text == NULL)
        return;
    text_clean(clean, sizeof(clean), text, TEXT_MAX, 0);
    html_value(page, clean);
}

/* A digit tells an id from a long name, whose end must stay visible. */
static bool is_long_id(const char *word, size_t len)
{
    return len >= LONG_WORD && strcspn(word, "0123456789") < len;
}

static void add_words(struct buf *page, const char *text, bool wraps_at_dots)
{
    char clean[TEXT_BYTES];

    text_clean(clean, sizeof(clean), text != NULL ? text : "", TEXT_MAX, 0);
    for (const char *at = clean; *at != '\0';) {
        size_t len = strspn(at, ID_CHARACTERS);

        if (is_long_id(at, len))
            buf_format(page, "<span class=\"clip\" title=\"%.*s\">%.*s</span>", (int)len, at,
                       (int)len, at);
        else if (len > 0)
            buf_add(page, at, len);
        else if (*at == '.' && wraps_at_dots)
            buf_text(page, ".<wbr/>");
        else
            html_value(page, (const char[]){*at, '\0'});
        at += len > 0 ? len : 1;
    }
}

void html_text(struct buf *page, const char *text)
{
    add_words(page, text, false);
}

void html_name(struct buf *page, const char *tag, const char *text)
{
    if (text == NULL)
        return;
    buf_format(page, "<%s>", tag);
    add_words(page, text, strcspn(text, " ") >= LONG_WORD);
    buf_format(page, "</%s>", tag);
}

void html_element(struct buf *page, const char *tag, const char *text)
{
    if (text == NULL)
        return;
    buf_format(page, "<%s>", tag);
    html_text(page, text);
    buf_format(page, "</%s>", tag);
}

void html_lines(struct buf *page, const char *text)
{
    size_t room = strlen(text) + 16;
    char *clean = malloc(room);

    if (clean == NULL) {
        buf_starve(page);
        return;
    }
    text_clean(clean, room, text, room, 1);
    html_value(page, clean);
    free(clean);
}

void html_payload(struct buf *page, const char *text)
{
    /* Escaping makes a byte at most six, so most of the room is left for what follows. */
    char *shown = strndup(text, (page->cap - page->len) / 16);

    if (shown == NULL) {
        buf_starve(page);
        return;
    }
    buf_text(page, "<div class=\"payload\" tabindex=\"0\"><pre>");
    html_lines(page, shown);
    buf_text(page, "</pre></div>\n");
    if (text[strlen(shown)] != '\0')
        buf_text(page, "<p>The rest is too long for this page: "
                       "<code>hookonce show</code> prints it.</p>\n");
    free(shown);
}

void html_url(struct buf *page, const char *text)
{
    if (text != NULL)
        encode_percent(text, ENCODE_UNRESERVED, page);
}

const char *html_grouped(int64_t number, char out[HTML_NUMBER_MAX])
{
    char digits[24], *to = out;
    int len = snprintf(digits, sizeof(digits), "%" PRId64, number);

    for (int i = 0; i < len; i++) {
        if (i > 0 && digits[i - 1] != '-' && (len - i) % 3 == 0)
            *to++ = ',';
        *to++ = digits[i];
    }
    *to = '\0';
    return out;
}

void html_number(struct buf *page, int64_t number)
{
    char text[HTML_NUMBER_MAX];

    buf_text(page, html_grouped(number, text));
}

const char *html_phrase(const char *pattern, int64_t count, const char *name,
                        char out[HTML_PHRASE_MAX])
{
    char number[HTML_NUMBER_MAX];
    bool omit = false;

    out[0] = '\0';
    for (const char *c = pattern; *c != '\0'; c++) {
        const char letter[] = {*c, '\0'};
        const char *part = *c == '#' ? html_grouped(count, number) : *c == '@' ? name : letter;

        if (strchr("{|}", *c) != NULL)
            omit = *c == (count == 1 ? '|' : '{');
        else if (!omit && part != NULL)
            strncat(out, part, HTML_PHRASE_MAX - 1 - strlen(out));
    }
    return out;
}

void html_table(struct buf *page, const char *caption, const char *titles)
{
    buf_format(page, "<table>\n<caption>%s</caption>\n<thead><tr>", caption);
    while (*titles != '\0') {
        bool number = *titles == '#', unseen = *titles == '_';
        const char *title = titles + (number || unseen);
        int len = (int)strcspn(title, "|");

        buf_format(page, "<th scope=\"col\"%s><span%s>%.*s</span></th>",
                   number ? " class=\"n\"" : "", unseen ? " class=\"unseen\"" : "", len, title);
        titles = title + len + (title[len] == '|');
    }
    buf_text(page, "</tr></thead>\n<tbody>\n");
}

void html_table_end(struct buf *page)
{
    buf_text(page, "</tbody></table>\n");
}

void html_cell(struct buf *page, const char *title, const char *class)
{
    buf_format(page, "<td data-title=\"%s\"", title);
    if (class[0] != '\0')
        buf_format(page, " class=\"%s\"", class);
    buf_text(page, ">");
}
