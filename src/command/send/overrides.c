#include "overrides.h"

#include "common/jsontext.h"
#include "common/path.h"
#include "provider/form.h"

#include <json-c/json_tokener.h>
#include <stdlib.h>
#include <string.h>

struct override {
    char *path; /* owned */
    const char *value;
};

static bool is_utf8(const char *text)
{
    for (size_t len = strlen(text), step; len > 0; text += step, len -= step) {
        step = (unsigned char)*text < 0x80 ? 1 : jsontext_utf8(text, len);
        if (step == 0)
            return false;
    }
    return true;
}

/* The path may begin with "body:", as it does in the configuration. */
static enum status read_override(const char *text, struct override *out)
{
    const char *path = text + (strncmp(text, "body:", 5) == 0 ? 5 : 0);
    size_t len = strcspn(path, "=");
    const char *problem = path_check(path, len);

    *out = (struct override){.path = NULL, .value = path + len + (path[len] == '=')};
    if (path[len] != '=')
        problem = "needs PATH=VALUE, such as data.object.customer=cus_1";
    else if (!is_utf8(out->value))
        problem = "has a value that is not valid UTF-8";
    if (problem != NULL) {
        (void)cmd_fail(ST_USAGE, "--set %s", problem);
        return ST_USAGE;
    }
    out->path = strndup(path, len);
    return out->path != NULL ? ST_OK : ST_NOMEM;
}

/* Returns whether the whole text is JSON. *out is NULL for null. */
static bool parse_json(const char *text, struct json_object **out)
{
    struct json_tokener *tokener = json_tokener_new();
    size_t len = strlen(text);
    bool parsed = tokener != NULL && jsontext_check(text, len, NULL) == ST_OK;

    *out = NULL;
    if (parsed) {
        json_tokener_set_flags(tokener, JSON_TOKENER_STRICT);
        *out = json_tokener_parse_ex(tokener, text, (int)len + 1);
        parsed = json_tokener_get_error(tokener) == json_tokener_success;
    }
    if (tokener != NULL)
        json_tokener_free(tokener);
    return parsed;
}

/* A value is JSON if it can be, except that a number or a boolean does not replace a string: an id
 * such as 1042 must keep the type that the provider gives it. */
static struct json_object *new_value(const char *text, struct json_object *old)
{
    struct json_object *value;
    bool is_number;

    if (!parse_json(text, &value))
        return json_object_new_string(text);
    is_number =
        json_object_is_type(value, json_type_int) || json_object_is_type(value, json_type_double);
    if (json_object_is_type(old, json_type_string) &&
        (is_number || json_object_is_type(value, json_type_boolean))) {
        json_object_put(value);
        return json_object_new_string(text);
    }
    if (!is_number)
        return value;
    json_object_put(value);
    return json_object_new_double_s(0, text); /* keeps every digit */
}

static enum status set_member(struct json_object *parent, const char *path,
                              const struct override *o);

static enum status set_in_each(struct json_object *list, const char *path, const struct override *o)
{
    size_t count = json_object_array_length(list);
    enum status status = ST_OK;

    if (count == 0)
        return cmd_fail(
            ST_USAGE, "--set %s: the sample's list is empty; set the whole list as JSON", o->path);
    for (size_t i = 0; i < count && status == ST_OK; i++)
        status = set_member(json_object_array_get_idx(list, i), path, o);
    return status;
}

static enum status set_element(struct json_object *list, const struct path_step *step,
                               const char *rest, const struct override *o)
{
    long count = (long)json_object_array_length(list);
    long index = step->index < 0 ? count + step->index : step->index;
    struct json_object *old;

    if (index < 0 || index >= count)
        return cmd_fail(ST_USAGE,
                        "--set %s: the sample's list has no element %s; set the whole list as JSON",
                        o->path, step->name);
    old = json_object_array_get_idx(list, (size_t)index);
    if (rest != NULL)
        return set_member(old, rest, o);
    return json_object_array_put_idx(list, (size_t)index, new_value(o->value, old)) == 0 ? ST_OK
                                                                                         : ST_NOMEM;
}

static enum status set_member(struct json_object *parent, const char *path,
                              const struct override *o)
{
    struct path_step step;
    const char *rest = path_step(path, &step);
    struct json_object *child = NULL;

    if (json_object_is_type(parent, json_type_array))
        return step.kind == PATH_NAME ? set_in_each(parent, path, o)
                                      : set_element(parent, &step, rest, o);
    if (!json_object_is_type(parent, json_type_object))
        return cmd_fail(ST_USAGE,
                        "--set %s: the value before %s is not an object; trigger --print shows "
                        "the sample",
                        o->path, step.name);
    json_object_object_get_ex(parent, step.name, &child);
    if (rest == NULL || child == NULL) {
        child = rest == NULL ? new_value(o->value, child) : json_object_new_object();
        if (json_object_object_add(parent, step.name, child) != 0)
            return ST_NOMEM;
    }
    return rest == NULL ? ST_OK : set_member(child, rest, o);
}

enum status overrides_apply(const struct cmd_values *overrides, struct json_object *event)
{
    enum status status = ST_OK;

    for (int i = 0; i < overrides->count && status == ST_OK; i++) {
        struct override o;

        status = read_override(overrides->of[i], &o);
        if (status == ST_OK)
            status = set_member(event, o.path, &o);
        free(o.path);
    }
    return status;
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

/* Removes the fields of that name, and appends the new one. */
static enum status set_field(struct buf *form, const struct override *o)
{
    struct buf out;

    buf_init(&out, form->cap);
    for (const char *field = form->data; *field != '\0';) {
        size_t len = strcspn(field, "&");

        if (!field_is_named(field, o->path))
            buf_format(&out, "%.*s&", (int)len, field);
        field += len + (field[len] != '\0');
    }
    form_escape(o->path, &out);
    buf_text(&out, "=");
    form_escape(o->value, &out);
    buf_release(form);
    *form = out;
    return buf_status(form, ST_NOMEM);
}

enum status overrides_apply_to_form(const struct cmd_values *overrides, struct buf *form)
{
    enum status status = buf_status(form, ST_NOMEM);

    for (int i = 0; i < overrides->count && status == ST_OK; i++) {
        struct override o;

        status = read_override(overrides->of[i], &o);
        if (status == ST_OK)
            status = set_field(form, &o);
        free(o.path);
    }
    return status;
}
