#include "provider/form.h"

#include "common/encode.h"

#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

char form_decode_byte(const char **at, const char *end)
{
    const char *text = *at;
    int high = text[0] == '%' && end - text > 2 ? encode_hex_digit(text[1], true) : -1;
    int low = high < 0 ? -1 : encode_hex_digit(text[2], true);

    *at += low < 0 ? 1 : 3;
    if (low >= 0)
        return (char)(high << 4 | low);
    return text[0] == '+' ? ' ' : text[0];
}

/* Decodes len bytes of text to *to, and moves *to past the result. */
static struct form_text decode_text(const char *text, size_t len, char **to)
{
    struct form_text out = {*to, 0};

    for (const char *end = text + len; text < end;)
        *(*to)++ = form_decode_byte(&text, end);
    out.len = (size_t)(*to - out.at);
    return out;
}

/* Counts the non-empty elements between the ampersands. */
static size_t count_fields(const char *text, size_t len)
{
    size_t count = 0;

    for (size_t i = 0; i < len; i++)
        count += text[i] != '&' && (i == 0 || text[i - 1] == '&');
    return count;
}

enum status form_parse(const char *text, size_t len, struct form *form)
{
    const char *end = text + len, *next, *equals;
    size_t count = count_fields(text, len);
    char *to;

    memset(form, 0, sizeof(*form));
    form->has_too_many = count > FORM_FIELDS_MAX;
    if (form->has_too_many)
        return ST_FORM;
    form->store = malloc(len + 1);
    form->fields = calloc(count + 1, sizeof(*form->fields));
    if (form->store == NULL || form->fields == NULL)
        return ST_NOMEM;
    to = form->store;
    for (; text < end; text = next + 1) {
        struct form_field *field = &form->fields[form->count];

        next = memchr(text, '&', (size_t)(end - text));
        next = next == NULL ? end : next;
        if (next == text)
            continue;
        equals = memchr(text, '=', (size_t)(next - text));
        equals = equals == NULL ? next : equals;
        field->name = decode_text(text, (size_t)(equals - text), &to);
        if (equals < next) {
            field->sent = (struct form_text){equals + 1, (size_t)(next - equals - 1)};
            field->value = decode_text(field->sent.at, field->sent.len, &to);
        }
        form->count++;
    }
    return ST_OK;
}

void form_release(struct form *form)
{
    free(form->store);
    free(form->fields);
    memset(form, 0, sizeof(*form));
}

static int compare_text(const struct form_text *a, const struct form_text *b)
{
    size_t len = a->len < b->len ? a->len : b->len;
    int order = len == 0 ? 0 : memcmp(a->at, b->at, len);

    return order != 0 ? order : (a->len > b->len) - (a->len < b->len);
}

bool form_is_named(const struct form_field *field, struct form_text name)
{
    return compare_text(&field->name, &name) == 0;
}

const struct form_field *form_find(const struct form *form, const char *name)
{
    const struct form_text wanted = {name, strlen(name)};

    for (size_t i = 0; i < form->count; i++) {
        if (!form->fields[i].is_file && form_is_named(&form->fields[i], wanted))
            return &form->fields[i];
    }
    return NULL;
}

const struct form_text *form_get(const struct form *form, const char *name)
{
    const struct form_field *field = form_find(form, name);

    return field == NULL ? NULL : &field->value;
}

/* Orders fields by name. Fields of one name keep the order of the text. */
static int by_name(const void *a, const void *b)
{
    const struct form_field *const *fa = a, *const *fb = b;
    int order = compare_text(&(*fa)->name, &(*fb)->name);

    return order != 0 ? order : (*fa > *fb) - (*fa < *fb);
}

static int by_name_and_value(const void *a, const void *b)
{
    const struct form_field *const *fa = a, *const *fb = b;
    int order = compare_text(&(*fa)->name, &(*fb)->name);

    return order != 0 ? order : compare_text(&(*fa)->value, &(*fb)->value);
}

/* Returns the fields in the given order; NULL: no memory. The caller frees the list. */
static const struct form_field **sorted(const struct form *form,
                                        int (*order)(const void *, const void *))
{
    const struct form_field **fields = malloc((form->count + 1) * sizeof(const void *));

    if (fields == NULL)
        return NULL;
    for (size_t i = 0; i < form->count; i++)
        fields[i] = &form->fields[i];
    qsort(fields, form->count, sizeof(const void *), order);
    return fields;
}

const struct form_field **form_by_name(const struct form *form)
{
    return sorted(form, by_name);
}

void form_sorted(const struct form *form, struct buf *out)
{
    const struct form_field **fields = sorted(form, by_name_and_value);

    if (fields == NULL) {
        out->failed = true;
        return;
    }
    for (size_t i = 0; i < form->count; i++) {
        if (i > 0 && by_name_and_value(&fields[i - 1], &fields[i]) == 0)
            continue;
        buf_add(out, fields[i]->name.at, fields[i]->name.len);
        buf_add(out, fields[i]->value.at, fields[i]->value.len);
    }
    free(fields);
}

void form_escape(const char *text, struct buf *out)
{
    encode_percent(text, ENCODE_UNRESERVED, out);
}

static bool field_is_named(const char *field, const char *name)
{
    const char *end = field + strcspn(field, "=&");

    while (field < end && *name != '\0') {
        if (form_decode_byte(&field, end) != *name++)
            return false;
    }
    return field == end && *name == '\0';
}

void form_set(struct buf *form, const char *name, const char *value)
{
    struct buf out = BUF_LIKE(form);

    if (buf_failed(form))
        return;
    for (const char *field = form->len > 0 ? form->data : ""; *field != '\0';) {
        size_t len = strcspn(field, "&");

        if (!field_is_named(field, name))
            buf_format(&out, "%.*s&", (int)len, field);
        field += len + (field[len] != '\0');
    }
    form_escape(name, &out);
    buf_text(&out, "=");
    form_escape(value, &out);
    buf_release(form);
    *form = out;
}
