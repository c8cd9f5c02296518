#include "provider/field.h"

#include "common/jsontext.h"

#include <errno.h>
#include <stdlib.h>

struct json_object *field_get(struct json_object *object, const char *name)
{
    struct json_object *value = NULL;

    if (!json_object_is_type(object, json_type_object))
        return NULL;
    return json_object_object_get_ex(object, name, &value) ? value : NULL;
}

struct json_object *field_step(struct json_object *value, const struct path_step *step)
{
    if (!json_object_is_type(value, json_type_array))
        return field_get(value, step->name);
    return step->kind == PATH_INDEX ? json_object_array_get_idx(value, (size_t)step->index) : NULL;
}

struct json_object *field_walk(struct json_object *object, const char *path)
{
    struct path_step step;

    while (object != NULL && path != NULL) {
        path = path_step(path, &step);
        object = field_step(object, &step);
    }
    return object;
}

/* Returns whether a character is a control character: C0, DEL or C1. */
static bool is_control(const unsigned char *c, size_t step)
{
    return c[0] < 0x20 || c[0] == 0x7f || (step == 2 && c[0] == 0xc2 && c[1] < 0xa0);
}

bool field_plain(const char *text, size_t len, size_t max)
{
    size_t step;

    if (len == 0 || len > max)
        return false;
    for (size_t i = 0; i < len; i += step) {
        step = (unsigned char)text[i] < 0x80 ? 1 : jsontext_utf8(text + i, len - i);
        if (step == 0 || is_control((const unsigned char *)text + i, step))
            return false;
    }
    return true;
}

enum field field_text(struct json_object *object, const char *name, size_t max, const char **out)
{
    struct json_object *value = field_get(object, name);
    size_t len;

    *out = NULL;
    if (value == NULL)
        return FIELD_NONE;
    if (!json_object_is_type(value, json_type_string))
        return FIELD_BAD;
    len = (size_t)json_object_get_string_len(value);
    if (!field_plain(json_object_get_string(value), len, max))
        return FIELD_BAD;
    *out = json_object_get_string(value);
    return FIELD_OK;
}

enum field field_int(struct json_object *object, const char *name, int64_t *out)
{
    struct json_object *value = field_get(object, name);

    *out = 0;
    if (value == NULL)
        return FIELD_NONE;
    if (!json_object_is_type(value, json_type_int))
        return FIELD_BAD;
    *out = json_object_get_int64(value);
    /* json-c clamps a number that is out of range, so its signed and unsigned values differ. */
    if (*out >= 0 ? json_object_get_uint64(value) != (uint64_t)*out : *out == INT64_MIN)
        return FIELD_BAD;
    return FIELD_OK;
}

enum field field_bool(struct json_object *object, const char *name, bool *out)
{
    struct json_object *value = field_get(object, name);

    *out = false;
    if (value == NULL)
        return FIELD_NONE;
    if (!json_object_is_type(value, json_type_boolean))
        return FIELD_BAD;
    *out = json_object_get_boolean(value) != 0;
    return FIELD_OK;
}

enum field field_text_at(struct jsondoc *doc, const char *path, size_t max, const char **out)
{
    const char *value = jsondoc_find(doc, path), *text;
    size_t len = 0;

    *out = NULL;
    if (value == NULL)
        return FIELD_NONE;
    text = *value == '"' ? jsondoc_string(doc, value, &len) : NULL;
    if (text == NULL || !field_plain(text, len, max))
        return FIELD_BAD;
    *out = text;
    return FIELD_OK;
}

enum field field_int_at(const struct jsondoc *doc, const char *path, int64_t *out)
{
    const char *value = jsondoc_find(doc, path);
    char *end;

    *out = 0;
    if (value == NULL)
        return FIELD_NONE;
    errno = 0;
    *out = strtoll(value, &end, 10);
    if (errno == ERANGE || *out == INT64_MIN)
        return FIELD_BAD;
    return end == jsontext_skip(value) ? FIELD_OK : FIELD_BAD;
}

enum field field_bool_at(const struct jsondoc *doc, const char *path, bool *out)
{
    const char *value = jsondoc_find(doc, path);

    *out = value != NULL && *value == 't';
    if (value == NULL)
        return FIELD_NONE;
    return *out || *value == 'f' ? FIELD_OK : FIELD_BAD;
}

bool field_is_object_at(const struct jsondoc *doc, const char *path)
{
    const char *value = jsondoc_find(doc, path);

    return value != NULL && *value == '{';
}
