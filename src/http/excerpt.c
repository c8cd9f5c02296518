#define _GNU_SOURCE /* memmem */
#include "http/excerpt.h"

#include "common/jsontext.h"
#include "common/text.h"
#include "common/unescape.h"

#include <ctype.h>
#include <limits.h>
#include <string.h>
#include <strings.h>

/* The start of a text, with one space for each run of white space and control characters. It is
 * much longer than an excerpt, so that a secret is still whole when it is looked for. */
struct line {
    char text[REDACT_TEXT_MAX + 1];
    size_t len;
    bool cut; /* text was left out */
};

static void add(struct line *line, const char *text, size_t len)
{
    for (size_t i = 0; i < len && !line->cut; i++) {
        bool blank = (unsigned char)text[i] <= ' ' || text[i] == 0x7f;

        if (blank && (line->len == 0 || line->text[line->len - 1] == ' '))
            continue;
        line->cut = line->len == REDACT_TEXT_MAX;
        if (!line->cut)
            line->text[line->len++] = (char)(blank ? ' ' : text[i]);
    }
}

static void trim(char *text)
{
    size_t len = strlen(text);

    if (len > 0 && text[len - 1] == ' ')
        text[len - 1] = '\0';
}

/* In the rest of this file, at points into a body, and end to the NUL that follows it. */

static bool begins(const char *at, const char *prefix)
{
    return strncasecmp(at, prefix, strlen(prefix)) == 0;
}

static const char *find(const char *at, const char *end, const char *text)
{
    const char *found = memmem(at, (size_t)(end - at), text, strlen(text));

    return found != NULL ? found : end;
}

static const char *after(const char *at, const char *end, const char *text)
{
    at = find(at, end, text);
    return at < end ? at + strlen(text) : end;
}

/* HTML and XML. */

enum { TAG_NAME_MAX = 16 };

static const char hidden_elements[] = "script style svg template nav title";
static const char inline_elements[] = "abbr b em i mark strong u wbr"; /* they do not end a word */

/* Adds text with its character references decoded. */
static void add_html_text(struct line *line, const char *at, const char *end)
{
    struct unescaped decoded;

    for (size_t used; at < end && !line->cut; at += used > 0 ? used : 1) {
        used = unescape_html(at, (size_t)(end - at), &decoded);
        add(line, used > 0 ? decoded.bytes : at, used > 0 ? decoded.len : 1);
    }
}

/* Returns what follows a tag. The value of an attribute may contain a >. */
static const char *skip_tag(const char *at, const char *end)
{
    while (at < end && *at != '>') {
        if (at[0] == '=' && (at[1] == '"' || at[1] == '\''))
            at = after(at + 2, end, at[1] == '"' ? "\"" : "'");
        else
            at++;
    }
    return at < end ? at + 1 : end;
}

static const char *find_end_tag(const char *at, const char *end, const char *name)
{
    while ((at = find(at, end, "</")) < end && !begins(at + 2, name))
        at += 2;
    return at;
}

/* Reads a tag and, if its element is hidden, also the content. Returns what follows. */
static const char *read_tag(const char *at, const char *end, struct line *line, struct line *title)
{
    bool closes = at[1] == '/';
    const char *from = at + 1 + closes, *content = skip_tag(at, end);
    char name[TAG_NAME_MAX] = "";

    for (size_t i = 0; i + 1 < sizeof(name) && (isalnum((unsigned char)from[i]) || from[i] == '-');
         i++)
        name[i] = (char)tolower((unsigned char)from[i]);
    if (name[0] == '\0' || !text_has_word(inline_elements, name))
        add(line, " ", 1);
    if (closes || name[0] == '\0' || content[-2] == '/' || !text_has_word(hidden_elements, name))
        return content;
    at = find_end_tag(content, end, name);
    if (strcmp(name, "title") == 0 && title->len == 0)
        add_html_text(title, content, at);
    return at;
}

/* Reads a comment, a tag, or the text up to the next one. Returns what follows. */
static const char *read_markup(const char *at, const char *end, struct line *line,
                               struct line *title)
{
    static const char cdata[] = "<![CDATA[";
    const char *next;

    if (begins(at, "<!--"))
        return after(at + 2, end, "-->");
    if (begins(at, cdata)) {
        at += strlen(cdata);
        add(line, at, (size_t)(find(at, end, "]]>") - at));
        return after(at, end, "]]>");
    }
    if (at[0] == '<' && at[1] != '\0' && (isalpha((unsigned char)at[1]) || strchr("/!?", at[1])))
        return read_tag(at, end, line, title);
    next = find(at + 1, end, "<");
    add_html_text(line, at, next);
    return next;
}

/* The title comes last, because it often says only "Error", or repeats the heading. */
static void add_markup(struct line *line, const char *at, const char *end)
{
    struct line title = {.len = 0};

    while (at < end && !line->cut)
        at = read_markup(at, end, line, &title);
    trim(title.text);
    if (strstr(line->text, title.text) == NULL) {
        add(line, " ", 1);
        add(line, title.text, title.len);
        line->cut |= title.cut;
    }
}

/* The Content-Type does not tell: PHP and Express declare any text as HTML. A script may have
 * printed text before the first tag. */
static bool is_markup(const char *at, const char *end)
{
    end = end - at > EXCERPT_MAX ? at + EXCERPT_MAX : end;
    return *at == '<' || find(at, end, "</") < end || find(at, end, "<br") < end;
}

/* JSON. It is not validated, because the body may be incomplete. */

/* The members that explain a failure, in the order in which they are quoted. */
static const char *const explanations[] = {
    "exception", "errorType",         "error",        "title", "message", "msg", "detail", "reason",
    "errors",    "error_description", "errorMessage",
};

/* The strings of those members that are nested least deeply. Deeper ones may be the event's. */
struct members {
    const char *values[ARRAY_LEN(explanations)];
    long depth;
};

/* Returns the closing quotation mark of the string whose content begins at at. */
static const char *string_end(const char *at, const char *end)
{
    while (at < end && *at != '"')
        at += at[0] == '\\' && at + 1 < end ? 2 : 1;
    return at;
}

/* name: the content of a string, of len bytes. The value may be the first string of a list. */
static void note_member(struct members *m, const char *name, size_t len, long depth)
{
    const char *value = jsontext_begin(name + len + 1);

    if (*value != ':' || depth > m->depth)
        return;
    value = jsontext_begin(value + 1);
    value = *value == '[' ? jsontext_begin(value + 1) : value;
    for (size_t i = 0; value[0] == '"' && value[1] != '"' && i < ARRAY_LEN(explanations); i++) {
        if (strlen(explanations[i]) != len || !begins(name, explanations[i]))
            continue;
        if (depth < m->depth)
            *m = (struct members){.depth = depth};
        if (m->values[i] == NULL)
            m->values[i] = value + 1;
    }
}

static void find_members(struct members *m, const char *at, const char *end)
{
    for (long depth = 0; at < end; at++) {
        const char *name = at + 1;

        depth += (*at == '{') - (*at == '}');
        if (*at != '"')
            continue;
        at = string_end(name, end);
        if (at == end)
            return;
        note_member(m, name, (size_t)(at - name), depth);
    }
}

static void add_json_string(struct line *line, const char *at, const char *end)
{
    char bytes[4];

    end = string_end(at, end);
    for (size_t used; at < end && !line->cut; at += used)
        add(line, bytes, jsontext_decode(at, (size_t)(end - at), bytes, &used));
}

/* Replaces the line by the members that explain a failure, if there are any. */
static void reduce_json(struct line *line, const char *at, const char *end)
{
    struct members m = {.depth = LONG_MAX};

    find_members(&m, at, end);
    if (m.depth != LONG_MAX)
        *line = (struct line){.len = 0};
    for (size_t i = 0; i < ARRAY_LEN(m.values); i++) {
        if (m.values[i] == NULL)
            continue;
        add(line, ": ", line->len > 0 ? 2 : 0);
        add_json_string(line, m.values[i], end);
    }
}

/* Text such as "[error] no such order" is no JSON. */
static bool is_json(const char *at)
{
    return (*at == '{' || *at == '[') && strspn(jsontext_begin(at + 1), "\"{") > 0;
}

/* Python names the exception after the indented frames, and the one that ended the request last.
 * Returns where it begins; at for other text. */
static const char *skip_traceback(const char *at, const char *end)
{
    static const char heading[] = "Traceback (most recent call last):";
    const char *next = at, *last = at;

    if (!begins(at, heading) && !begins(at, "+ Exception Group Traceback"))
        return at;
    while ((next = find(next + 1, end, heading)) < end)
        last = next;
    do
        last = after(last, end, "\n");
    while (*last == ' ');
    return last < end ? last : at;
}

/* json_max: the length from which JSON is reduced. */
static void add_body(struct line *line, const struct buf *body, size_t json_max)
{
    static const char bom[] = "\xef\xbb\xbf";
    const char *end = body->data + body->len;
    const char *at = jsontext_begin(body->data + (begins(body->data, bom) ? strlen(bom) : 0));

    at = skip_traceback(at, end);
    if (!is_json(at) && is_markup(at, end)) {
        add_markup(line, at, end);
        return;
    }
    add(line, at, (size_t)(end - at));
    if (is_json(at) && line->len >= json_max)
        reduce_json(line, at, end);
}

static void add_location(struct line *line, const char *url)
{
    const char *end = url + strcspn(url, "?#;"), *host = after(url, end, "//");
    const char *login_end = memrchr(host, '@', (size_t)(find(host, end, "/") - host));

    add(line, "Location: ", strlen("Location: "));
    add(line, url, (size_t)(host - url));
    host = login_end != NULL ? login_end + 1 : host;
    add(line, host, (size_t)(end - host));
}

bool excerpt_is_redirect(const struct web_response *response)
{
    return response->code / 100 == 3 && response->location[0] != '\0';
}

static void quote(const struct web_response *response, const struct redactor *secrets,
                  size_t json_max, char out[EXCERPT_MAX])
{
    struct line line = {.len = 0};
    char masked[EXCERPT_MAX], clean[EXCERPT_MAX + sizeof("…")];

    if (excerpt_is_redirect(response)) {
        add_location(&line, response->location);
    } else if (response->body.len > 0) {
        add_body(&line, &response->body, json_max);
        line.cut |= !response->whole;
    }
    redact(secrets, line.text, line.cut, masked, sizeof(masked));
    trim(masked);
    text_clean(clean, sizeof(clean), masked, EXCERPT_MAX, 0);
    memcpy(out, clean, strlen(clean) + 1); /* no longer than masked */
}

void excerpt(const struct web_response *response, const struct redactor *secrets,
             char out[EXCERPT_MAX])
{
    quote(response, secrets, EXCERPT_MAX, out);
}

void excerpt_message(const struct web_response *response, const struct redactor *secrets,
                     char out[EXCERPT_MAX])
{
    quote(response, secrets, 0, out);
}
