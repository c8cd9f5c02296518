#define _GNU_SOURCE /* strcasestr */
#include "provider/whole.h"

#include "common/jsontext.h"
#include "form_body.h"

#include <string.h>

#define SPACE " \t\r\n"

static bool starts_with(const char *text, const char *start)
{
    return strncmp(text, start, strlen(start)) == 0;
}

/* Returns whether a Content-Type has a word before its parameters. */
static bool type_has(const char *type, const char *word)
{
    const char *found = type == NULL ? NULL : strcasestr(type, word);

    return found != NULL && found < type + strcspn(type, ";");
}

/* In these formats, another JSON text may follow the end of one. */
static bool is_json_sequence(const char *type)
{
    return type_has(type, "ndjson") || type_has(type, "jsonl") || type_has(type, "json-seq");
}

/* Returns what follows a JSON string and its white space, or the end of the text. */
static const char *after_string(const char *at)
{
    for (at++; *at != '\0'; at++) {
        if (*at == '"')
            return at + 1 + strspn(at + 1, SPACE);
        if (*at == '\\' && at[1] != '\0')
            at++;
    }
    return at;
}

/* Counts brackets. A sender's own mistake, such as an unescaped quote, must not pass for a cut. */
static enum syntax json_syntax(const char *at)
{
    size_t depth = 0, texts = 0;

    for (; *at != '\0'; at += strspn(at, SPACE)) {
        if (*at == '{' || *at == '[') {
            texts += depth++ == 0;
            at++;
        } else if (depth > 0 && *at == '"') {
            at = after_string(at);
            if (*at != '\0' && strchr(",:]}", *at) == NULL)
                return SYNTAX_NONE;
        } else if (depth > 0 && strchr("]},:0123456789+-.Etruefalsn", *at) != NULL) {
            depth -= *at == ']' || *at == '}';
            at++;
        } else {
            return SYNTAX_NONE;
        }
    }
    if (depth > 0 || texts == 0)
        return SYNTAX_OPEN;
    return texts == 1 ? SYNTAX_CLOSED : SYNTAX_NONE;
}

/* Returns a position inside the end of the markup that begins at a "<"; NULL if the text ends
 * first. A tag also ends before a further "<", as in a DOCTYPE or in text that was not escaped. */
static const char *markup_end(const char *at)
{
    const bool has_markup = starts_with(at, "<!ENTITY");
    char quote = '\0';

    if (starts_with(at, "<!--"))
        return strstr(at, "-->");
    if (starts_with(at, "<![CDATA["))
        return strstr(at, "]]>");
    for (; *at != '\0'; at++) {
        if ((at[1] == '<' && !has_markup) || (*at == '>' && quote == '\0'))
            return at;
        if (*at == quote)
            quote = '\0';
        else if (quote == '\0' && (*at == '"' || *at == '\''))
            quote = *at;
    }
    return NULL;
}

/* Looks for the end of the root element. Other elements need not be well-formed. */
static enum syntax xml_syntax(const char *at)
{
    const char *root = NULL, *end;
    size_t root_len = 0;
    long depth = 0;

    for (; (at = strchr(at, '<')) != NULL && (end = markup_end(at)) != NULL; at = end + 1) {
        const bool closes = at[1] == '/';
        const char *name = at + 1 + closes;
        const size_t len = strcspn(name, SPACE "/<>");

        if (root == NULL && len > 0 && *name != '?' && *name != '!') {
            root = name;
            root_len = len;
        }
        if (root == NULL || len != root_len || strncasecmp(name, root, len) != 0)
            continue;
        depth += closes ? -1 : end[-1] != '/';
        if (depth <= 0)
            return end[1 + strspn(end + 1, SPACE)] == '\0' ? SYNTAX_CLOSED : SYNTAX_NONE;
    }
    return SYNTAX_OPEN;
}

enum syntax whole_syntax(const char *type, const char *body, size_t len)
{
    const char *begin = starts_with(body, JSONTEXT_MARK) ? body + strlen(JSONTEXT_MARK) : body;
    enum syntax json;

    begin += strspn(begin, SPACE);
    if (multipart_is(type) && strcasestr(type, "boundary") != NULL && (len == 0 || *begin == '-'))
        return multipart_is_closed(type, body, len) ? SYNTAX_CLOSED : SYNTAX_OPEN;
    if (strlen(body) < len)
        return SYNTAX_NONE;
    if (starts_with(begin, "<?xml") || (type_has(type, "xml") && (*begin == '<' || *begin == '\0')))
        return xml_syntax(begin);
    if (*begin != '{' && !type_has(type, "json"))
        return SYNTAX_NONE;
    json = json_syntax(begin);
    return json == SYNTAX_CLOSED && is_json_sequence(type) ? SYNTAX_NONE : json;
}

/* What was parsed as a document needs no second scan. */
static enum syntax payload_syntax(const struct verified *verified, const struct payload *p)
{
    const char *type = http_param(verified_request(verified), "CONTENT_TYPE");

    if ((p->format == PAYLOAD_JSON && p->wrapped.len == 0 && !is_json_sequence(type)) ||
        p->format == PAYLOAD_MULTIPART)
        return SYNTAX_CLOSED;
    if (p->format == PAYLOAD_DATA && !p->is_opaque && verified_len(verified) == 0)
        return SYNTAX_NONE; /* a CloudEvent may name the type of data that it does not have */
    if (p->format == PAYLOAD_URLENCODED && p->unwrapped.len > 0 && /* a field holds the event */
        whole_syntax("application/json", p->unwrapped.data, p->unwrapped.len) == SYNTAX_OPEN)
        return SYNTAX_OPEN;
    return whole_syntax(type, verified_body(verified), verified_len(verified));
}

enum status whole_check(const struct verified *verified, const struct payload *p)
{
    enum syntax syntax;
    enum http_end end;

    if (verified_covers_body(verified))
        return ST_OK;
    syntax = payload_syntax(verified, p);
    if (syntax == SYNTAX_CLOSED)
        return ST_OK;
    end = http_end(verified_request(verified));
    if (end == HTTP_END_CERTAIN)
        return ST_OK;
    if (syntax == SYNTAX_OPEN || (verified_len(verified) == 0 && end == HTTP_END_UNKNOWN))
        return ST_BODY_SHORT;
    return end == HTTP_END_UNKNOWN ? ST_BODY_UNDELIMITED : ST_OK;
}

enum status whole_explain(enum status status, const struct http_request *request,
                          const struct buf *body)
{
    const char *type = http_param(request, "CONTENT_TYPE");

    if ((status == ST_SIG_FORGED || status == ST_SIG_BODY || status == ST_SIG_CLAIM ||
         status == ST_JSON || status == ST_FORM) &&
        http_end(request) == HTTP_END_UNKNOWN &&
        (body->len == 0 || whole_syntax(type, body->data, body->len) == SYNTAX_OPEN))
        return ST_BODY_SHORT;
    return status;
}
