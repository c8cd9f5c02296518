#include "form_body.h"

#include "common/jsonbuild.h"
#include "common/transcode.h"
#include "provider/unreadable.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

/* Parsing multipart/form-data (RFC 7578). The values of the fields point into the body. */

static struct form_text after(struct form_text text, size_t len)
{
    return (struct form_text){text.at + len, text.len - len};
}

static bool is_space(char c)
{
    return c == ' ' || c == '\t' || c == '\r' || c == '\n';
}

static struct form_text trim(struct form_text text)
{
    while (text.len > 0 && is_space(text.at[0]))
        text = after(text, 1);
    while (text.len > 0 && is_space(text.at[text.len - 1]))
        text.len--;
    return text;
}

static bool is_word(struct form_text text, const char *word)
{
    text = trim(text);
    return text.len == strlen(word) && strncasecmp(text.at, word, text.len) == 0;
}

/* Removes len bytes from the start of rest, with the separator that follows, and returns them. */
static struct form_text take_bytes(struct form_text *rest, size_t len)
{
    struct form_text taken = {rest->at, len};

    *rest = after(*rest, len < rest->len ? len + 1 : len);
    return taken;
}

static struct form_text take_until(struct form_text *rest, char separator)
{
    const char *end = memchr(rest->at, separator, rest->len);

    return take_bytes(rest, end == NULL ? rest->len : (size_t)(end - rest->at));
}

/* Takes the text up to a semicolon outside quotes. */
static struct form_text take_parameter(struct form_text *rest)
{
    bool quoted = false;
    size_t len = 0;

    for (; len < rest->len && (quoted || rest->at[len] != ';'); len++) {
        if (rest->at[len] == '"')
            quoted = !quoted;
        else if (quoted && rest->at[len] == '\\' && len + 1 < rest->len)
            len++;
    }
    return take_bytes(rest, len);
}

/* Returns a parameter of a header's value, without its quotes; at is NULL if there is none. */
static struct form_text multipart_parameter(struct form_text header, const char *name)
{
    while (header.len > 0) {
        struct form_text value = take_parameter(&header);

        if (!is_word(take_until(&value, '='), name))
            continue;
        value = trim(value);
        if (value.len >= 2 && value.at[0] == '"' && value.at[value.len - 1] == '"')
            value = (struct form_text){value.at + 1, value.len - 2};
        return value;
    }
    return (struct form_text){NULL, 0};
}

bool multipart_is(const char *content_type)
{
    return content_type != NULL &&
           is_word((struct form_text){content_type, strcspn(content_type, ";")},
                   "multipart/form-data");
}

/* Copies a name to *to and moves *to past it. Browsers write a quote as %22, mail libraries with a
 * backslash. Other backslashes stay: they occur inside Shift_JIS characters. */
static struct form_text unescape(struct form_text name, char **to)
{
    const char *start = *to;

    while (name.at != NULL && name.len > 0) {
        size_t used = 1;

        if (name.len >= 3 && memcmp(name.at, "%22", 3) == 0)
            used = 3;
        else if (name.len >= 2 && memcmp(name.at, "\\\"", 2) == 0)
            used = 2;
        *(*to)++ = used > 1 ? '"' : name.at[0];
        name = after(name, used);
    }
    return (struct form_text){start, (size_t)(*to - start)};
}

static void read_disposition(struct form_text value, struct form_field *field, char **to)
{
    struct form_text filename = multipart_parameter(value, "filename");

    if (filename.at == NULL)
        filename = multipart_parameter(value, "filename*");
    field->name = unescape(multipart_parameter(value, "name"), to);
    field->is_file = filename.at != NULL;
    field->filename = unescape(filename, to);
}

/* Takes a header with its continuation lines; the result is empty at the end of the headers. */
static struct form_text take_header(struct form_text *rest)
{
    struct form_text header = take_until(rest, '\n');
    bool empty = trim(header).len == 0;

    while (!empty && rest->len > 0 && (rest->at[0] == ' ' || rest->at[0] == '\t'))
        header.len += 1 + take_until(rest, '\n').len;
    return trim(header);
}

static void read_part(struct form_text part, struct form_field *field, char **to)
{
    for (struct form_text value = take_header(&part); value.len > 0; value = take_header(&part)) {
        struct form_text name = take_until(&value, ':');

        if (is_word(name, "Content-Disposition"))
            read_disposition(value, field, to);
        else if (is_word(name, "Content-Type"))
            field->content_type = trim(value);
        else if (is_word(name, "Content-Transfer-Encoding"))
            field->is_encoded =
                !is_word(value, "7bit") && !is_word(value, "8bit") && !is_word(value, "binary");
    }
    field->value = field->sent = part;
}

enum delimiter { DELIMITER_NONE, DELIMITER_PART, DELIMITER_LAST };

static enum delimiter delimiter_of(struct form_text line, struct form_text boundary)
{
    if (line.len < boundary.len + 2 || memcmp(line.at, "--", 2) != 0 ||
        memcmp(line.at + 2, boundary.at, boundary.len) != 0)
        return DELIMITER_NONE;
    line = trim(after(line, boundary.len + 2));
    if (line.len == 0)
        return DELIMITER_PART;
    return is_word(line, "--") ? DELIMITER_LAST : DELIMITER_NONE;
}

/* Takes the text up to the next delimiter, which begins with a line break of break_len bytes: 2 for
 * CRLF, 1 for LF, 0 for the first delimiter. */
static enum delimiter take_part(struct form_text *rest, struct form_text boundary, size_t break_len,
                                struct form_text *part)
{
    const char *start = rest->at;

    while (rest->len > 0) {
        size_t len = (size_t)(rest->at - start);
        enum delimiter found = delimiter_of(take_until(rest, '\n'), boundary);

        if (found == DELIMITER_NONE || len < break_len ||
            (break_len == 2 && start[len - 2] != '\r'))
            continue;
        *part = (struct form_text){start, len - break_len};
        return found;
    }
    return DELIMITER_NONE;
}

/* Parses a body; form_release must follow in any case. ST_FORM: malformed, truncated, or more than
 * FORM_FIELDS_MAX parts. ST_NOMEM. */
static enum status multipart_parse(struct form_text content_type, struct form_text body,
                                   struct form *form)
{
    struct form_text boundary = multipart_parameter(content_type, "boundary"), part;
    enum delimiter found;
    char *to;

    memset(form, 0, sizeof(*form));
    if (boundary.len == 0)
        return ST_FORM;
    to = form->store = malloc(body.len + 1);
    form->fields = calloc(FORM_FIELDS_MAX, sizeof(*form->fields));
    if (form->store == NULL || form->fields == NULL)
        return ST_NOMEM;
    found = take_part(&body, boundary, 0, &part);
    while (found == DELIMITER_PART && form->count < FORM_FIELDS_MAX) {
        found = take_part(&body, boundary, body.at[-2] == '\r' ? 2 : 1, &part);
        if (found != DELIMITER_NONE)
            read_part(part, &form->fields[form->count++], &to);
    }
    form->has_too_many = found == DELIMITER_PART;
    return found == DELIMITER_LAST ? ST_OK : ST_FORM;
}

bool multipart_is_closed(const char *content_type, const char *body, size_t len)
{
    const struct form_text type = {content_type, strlen(content_type)};
    struct form_text boundary = multipart_parameter(type, "boundary"), rest = {body, len}, part;
    enum delimiter found = boundary.len == 0 ? DELIMITER_NONE : DELIMITER_PART;

    while (found == DELIMITER_PART)
        found = take_part(&rest, boundary, 0, &part);
    return found == DELIMITER_LAST;
}

/* Character sets, and conversion to JSON. */

static bool is_all_ascii(const struct form *form)
{
    for (const struct form_field *f = form->fields; f < form->fields + form->count; f++) {
        if (!transcode_is_ascii(f->name.at, f->name.len) ||
            !transcode_is_ascii(f->filename.at, f->filename.len) ||
            (!f->is_file && !transcode_is_ascii(f->value.at, f->value.len)))
            return false;
    }
    return true;
}

/* Returns the form's character set, NULL if it is not supported. A field named "charset" may mean
 * something else, so it counts only if the form has non-ASCII text. */
static const char *declared_charset(const struct form *form, struct form_text content_type)
{
    struct form_text label = multipart_parameter(content_type, "charset");
    const struct form_text *field = form_get(form, "_charset_");
    const char *charset;

    if (field == NULL || field->len == 0)
        field = form_get(form, "charset");
    if (label.len == 0 && field != NULL && !is_all_ascii(form))
        label = *field;
    charset = label.len == 0 ? "UTF-8" : transcode_charset(label.at, label.len);
    return transcode_is_wide(charset) ? NULL : charset; /* a form's syntax is ASCII */
}

const char *form_body_charset(const char *content_type, const char *otherwise)
{
    const struct form_text type = {content_type, strlen(content_type)};
    const struct form_text label = multipart_parameter(type, "charset");

    return label.len == 0 ? otherwise : transcode_charset(label.at, label.len);
}

/* A wide character set changes even ASCII text, such as an id. So a part cannot have one if the
 * signature covers only fields, and anybody could add the label to a signed request. */
static bool allows_wide(const struct scheme *scheme)
{
    return strstr(scheme->signed_text, "{body}") != NULL ||
           strcmp(scheme->signed_text, SIGNED_NONE) == 0 || scheme->jwt.on;
}

enum status form_body_parse(const struct scheme *scheme, const char *content_type, const char *body,
                            size_t len, struct form *form)
{
    const struct form_text type = {content_type, strlen(content_type)};

    if (multipart_is(content_type))
        TRY(multipart_parse(type, (struct form_text){body, len}, form));
    else
        TRY(form_parse(body, len, form));
    form->charset = declared_charset(form, type);
    form->allows_wide = allows_wide(scheme);
    return ST_OK;
}

const struct form_field *form_body_event(const struct form *form, const struct scheme *scheme)
{
    if (scheme->form == FORM_FIELDS)
        return NULL;
    return form_find(form, scheme->form_field == NULL ? "payload" : scheme->form_field);
}

static const char *value_charset(const struct form *form, const struct form_field *field)
{
    struct form_text label = multipart_parameter(field->content_type, "charset");
    const char *charset = label.len == 0 ? form->charset : transcode_charset(label.at, label.len);

    if (field->is_encoded || (transcode_is_wide(charset) && !form->allows_wide))
        return NULL;
    return charset;
}

const char *form_body_value(const struct form *form, const struct form_field *field,
                            struct buf *out)
{
    return transcode(value_charset(form, field), field->value.at, field->value.len, out);
}

struct writer {
    const struct form *form;
    struct buf *out;
    struct buf text;     /* the last string, converted */
    const char *problem; /* the first conversion error */
};

/* The keys of some events are digests of this spelling, so it must not change. */
static void write_string(struct writer *w, const char *charset, struct form_text text)
{
    const char *problem;

    w->text.len = 0;
    problem = transcode(charset, text.at, text.len, &w->text);
    if (w->problem == NULL)
        w->problem = problem;
    buf_text(w->out, "\"");
    for (size_t i = 0; i < w->text.len; i++) {
        char c = w->text.data[i];

        if (c == '"' || c == '\\')
            buf_text(w->out, "\\");
        if ((unsigned char)c < 0x20)
            buf_format(w->out, "\\u%04x", (unsigned)c);
        else
            buf_add(w->out, &c, 1);
    }
    buf_text(w->out, "\"");
}

/* Signed fields are looked up by name before conversion. So conversion must not turn a different
 * name into an ASCII one, which could impersonate a signed field. */
static void write_name(struct writer *w, struct form_text name)
{
    write_string(w, w->form->charset, name);
    if (w->text.len != name.len && transcode_is_ascii(w->text.data, w->text.len))
        w->problem = UNREADABLE_FIELD_NAME;
}

static void add_string(struct writer *w, struct jsonbuild parent, const char *name,
                       const char *charset, struct form_text text)
{
    jsonbuild_begin(parent, name);
    write_string(w, charset, text);
    jsonbuild_end(parent);
}

static void add_file(struct writer *w, struct jsonbuild file, const struct form_field *field)
{
    unsigned char digest[DIGEST_MAX];

    add_string(w, file, "filename", w->form->charset, field->filename);
    add_string(w, file, "content_type", w->form->charset, field->content_type);
    jsonbuild_number(file, "size", (int64_t)field->value.len);
    if (digest_plain(DIGEST_SHA256, field->value.at, field->value.len, digest) == ST_OK)
        jsonbuild_encoded(file, "sha256", ENCODE_HEX, digest, digest_len(DIGEST_SHA256));
    else
        buf_starve(w->out);
}

/* Adds the first of count fields, with those that have the same name. Returns their number. */
static size_t add_member(struct writer *w, struct jsonbuild object,
                         const struct form_field **fields, size_t count)
{
    struct jsonbuild values = jsonbuild_append(jsonbuild_begin(object, NULL));
    size_t same = 1;

    while (same < count && form_is_named(fields[same], fields[0]->name))
        same++;
    write_name(w, fields[0]->name);
    buf_text(w->out, ":");
    if (same > 1)
        values = jsonbuild_array(values, NULL);
    for (size_t i = 0; i < same; i++) {
        if (fields[i]->is_file)
            add_file(w, jsonbuild_object(values, NULL), fields[i]);
        else
            add_string(w, values, NULL, value_charset(w->form, fields[i]), fields[i]->value);
    }
    jsonbuild_end(object);
    return same;
}

const char *form_body_json(const struct form *form, struct buf *out)
{
    const struct form_field **fields = form_by_name(form);
    struct writer w = {.form = form, .out = out};
    struct jsonbuild object = jsonbuild_object(jsonbuild_append(out), NULL);

    w.text = BUF_LIKE(out);
    for (size_t i = 0; fields != NULL && i < form->count;)
        i += add_member(&w, object, fields + i, form->count - i);
    if (fields == NULL || buf_failed(&w.text))
        buf_starve(out);
    buf_release(&w.text);
    free(fields);
    return w.problem;
}
