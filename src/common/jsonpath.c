#include "common/jsonpath.h"

#include "common/jsontext.h"
#include "common/path.h"

#include <string.h>

enum { ESCAPE_MAX = 12 };

const char *jsonpath_first(const char *array)
{
    const char *first = jsontext_begin(array + 1);

    return *first == ']' || *first == '}' ? NULL : first;
}

const char *jsonpath_after(const char *end)
{
    const char *after = jsontext_begin(end);

    return *after == ',' ? jsontext_begin(after + 1) : NULL;
}

const char *jsonpath_next(const char *element)
{
    return jsonpath_after(jsontext_skip(element));
}

/* Decodes the byte or escape at *at and moves past it. Returns the bytes written. */
static size_t decode_next(const char **at, char bytes[4])
{
    size_t used,
        len = jsontext_decode(*at, **at == '\\' ? strnlen(*at, ESCAPE_MAX) : 1, bytes, &used);

    *at += used;
    return len;
}

static bool string_equals(const char *string, const char *name, size_t len)
{
    char bytes[4];
    size_t got;

    if (len > 0 && string[1] != '\\' && string[1] != *name)
        return false;
    for (string++; *string != '"'; name += got, len -= got) {
        got = decode_next(&string, bytes);
        if (got > len || memcmp(bytes, name, got) != 0)
            return false;
    }
    return len == 0;
}

static const char *member_value(const char *name)
{
    return jsontext_begin(jsontext_begin(jsontext_skip(name)) + 1);
}

static const char *find_member(const char *object, const struct path_step *step)
{
    const char *found = NULL, *value;

    for (const char *name = jsonpath_first(object); name != NULL; name = jsonpath_next(value)) {
        value = member_value(name);
        if (string_equals(name, step->name, step->len))
            found = value;
    }
    return found;
}

/* Returns the position that a step selects in an array; negative if it lies before the first. */
static long position_of(const char *array, const struct path_step *step)
{
    long position = step->index;

    if (position < 0) {
        for (const char *at = jsonpath_first(array); at != NULL; at = jsonpath_next(at))
            position++;
    }
    return position;
}

static const char *find_element(const char *array, const struct path_step *step)
{
    long position = position_of(array, step);
    const char *element = position < 0 ? NULL : jsonpath_first(array);

    for (; element != NULL && position > 0; position--)
        element = jsonpath_next(element);
    return element;
}

const char *jsonpath_find(const char *text, const char *path)
{
    const char *value = jsontext_begin(text);
    struct path_step step;

    while (path != NULL && value != NULL) {
        path = path_step(path, &step);
        if (*value == '{')
            value = find_member(value, &step);
        else
            value = *value == '[' && step.kind == PATH_INDEX ? find_element(value, &step) : NULL;
    }
    return value == NULL || *value == 'n' ? NULL : value;
}

/* The values that a path has selected so far. */
struct selection {
    const char *first;
    size_t len;
    bool differs; /* another one is not equal to the first */
};

static void add_selected(const char *value, size_t len, struct selection *s)
{
    if (s->first == NULL)
        *s = (struct selection){.first = value, .len = len};
    s->differs |= len != s->len || memcmp(value, s->first, len) != 0;
}

static const char *select_values(const char *value, const char *path, struct selection *s);

/* Recurses once for each level of nested arrays, which share the step because it is large. */
static const char *select_by_step(const char *value, const struct path_step *step, const char *rest,
                                  struct selection *s)
{
    const char *child = NULL, *end = value + 1;

    if (*value == '[' && step->kind == PATH_NAME) {
        for (const char *at = jsonpath_first(value); at != NULL; at = jsonpath_after(end))
            end = select_by_step(at, step, rest, s);
        return jsontext_begin(end) + 1;
    }
    if (*value == '{' || *value == '[')
        child = *value == '{' ? find_member(value, step) : find_element(value, step);
    if (child != NULL)
        select_values(child, rest, s);
    return jsontext_skip(value);
}

/* Adds what a path selects in a value. Returns the value's end, so that nested arrays are read only
 * once. */
static const char *select_values(const char *value, const char *path, struct selection *s)
{
    struct path_step step;
    const char *end;

    if (path != NULL) {
        path = path_step(path, &step);
        return select_by_step(value, &step, path, s);
    }
    end = jsontext_skip(value);
    if (*value != 'n')
        add_selected(value, (size_t)(end - value), s);
    return end;
}

const char *jsonpath_sole(const char *text, const char *path)
{
    struct selection s = {.first = NULL};

    select_values(jsontext_begin(text), path, &s);
    return s.differs ? NULL : s.first;
}

void jsonpath_string(const char *string, struct buf *out)
{
    char bytes[4];

    string++;
    do {
        size_t plain = strcspn(string, "\"\\");

        buf_add(out, string, plain);
        string += plain;
        if (*string == '\\')
            buf_add(out, bytes, decode_next(&string, bytes));
    } while (*string != '"' && !buf_failed(out));
}

void jsonpath_compact(const char *text, struct buf *out)
{
    const char *end;

    for (text = jsontext_begin(text); *text != '\0'; text = jsontext_begin(end)) {
        end = *text == '"' ? jsontext_skip(text) : text + strcspn(text, "\" \t\r\n");
        buf_add(out, text, (size_t)(end - text));
    }
}

void jsonpath_replace(const char *text, const char *value, const char *json, struct buf *out)
{
    struct buf changed = BUF_LIKE(out);

    buf_add(&changed, text, (size_t)(value - text));
    buf_text(&changed, json);
    buf_text(&changed, jsontext_skip(value));
    buf_release(out);
    *out = changed;
}

/* Appends a value without the members at a path. Recurses at most twice for each step. */
static void copy_without(const char *value, const char *path, bool plain, struct buf *out);

static void copy_elements(const char *array, const char *path, bool plain, struct buf *out)
{
    struct path_step step;
    const char *rest = path_step(path, &step);
    long position = position_of(array, &step), n = 0;

    buf_text(out, "[");
    for (const char *at = jsonpath_first(array); at != NULL; at = jsonpath_next(at), n++) {
        buf_text(out, n > 0 ? "," : "");
        if (step.kind == PATH_NAME || (plain && step.kind == PATH_SIGNED))
            copy_without(at, *at == '{' ? path : NULL, plain, out);
        else
            copy_without(at, n == position ? rest : NULL, plain, out);
    }
    buf_text(out, "]");
}

static void copy_members(const char *object, const char *path, bool plain, struct buf *out)
{
    struct path_step step;
    const char *rest = path_step(path, &step), *value;
    const bool follows = !plain || strchr(step.name, '.') == NULL;
    size_t start = out->len + 1;

    buf_text(out, "{");
    for (const char *name = jsonpath_first(object); name != NULL; name = jsonpath_next(value)) {
        bool named = follows && string_equals(name, step.name, step.len);
        size_t before = out->len, value_at;

        value = member_value(name);
        buf_text(out, before > start ? "," : "");
        buf_add(out, name, (size_t)(value - name));
        value_at = out->len;
        copy_without(value, named ? rest : NULL, plain, out);
        if (named && (rest == NULL || (*value == '{' && out->len - value_at == strlen("{}"))))
            out->len = before;
    }
    buf_text(out, "}");
}

static void copy_without(const char *value, const char *path, bool plain, struct buf *out)
{
    if (path != NULL && *value == '{')
        copy_members(value, path, plain, out);
    else if (path != NULL && *value == '[')
        copy_elements(value, path, plain, out);
    else
        buf_add(out, value, (size_t)(jsontext_skip(value) - value));
}

void jsonpath_remove(struct buf *text, const char *path, bool plain)
{
    struct buf rest = BUF_LIKE(text);

    if (path == NULL || buf_failed(text))
        return;
    copy_without(text->data, path, plain, &rest);
    buf_release(text);
    *text = rest;
}
