#include "customers.h"

#include "common/jsonobject.h"
#include "provider/field.h"
#include "provider/form.h"

#include <inttypes.h>
#include <json-c/json_tokener.h>
#include <stdio.h>
#include <string.h>

enum { UUID_LEN = 36, UUID_DIGITS = 4 };
enum { NUMBER_STEP = 100003 }; /* so that one customer's ids do not meet another's */

/* A sample, as the paths of related see it. */
struct fields {
    struct buf body;
    struct form form;
    struct json_object *event; /* NULL for a form */
};

static void fields_release(struct fields *fields)
{
    json_object_put(fields->event);
    form_release(&fields->form);
    buf_release(&fields->body);
}

static enum status fields_read(struct customer_sample sample, struct fields *out)
{
    struct scheme unlisted = *sample.event.scheme;
    bool is_form = false;

    unlisted.each = NULL; /* the paths start at a list's element */
    sample.event.scheme = &unlisted;
    TRY(customer_write(&sample, &out->body, &is_form));
    if (is_form)
        return form_parse(out->body.data, out->body.len, &out->form);
    out->event = json_tokener_parse(out->body.data);
    return out->event != NULL ? ST_OK : ST_NOMEM;
}

/* Returns the text at a path, which is empty if there is none. */
static struct form_text value_at(const struct fields *fields, const char *path)
{
    const struct form_text *field = form_get(&fields->form, path);
    const char *text = json_object_get_string(field_walk(fields->event, path));

    if (field != NULL)
        return *field;
    return text != NULL ? (struct form_text){text, strlen(text)} : (struct form_text){"", 0};
}

/* Moves *places past its next place in the body, and writes that one's path. Returns false at the
 * end. */
static bool next_path(const char **places, char path[SCHEME_PLACE_MAX])
{
    while (**places != '\0') {
        const char *place = *places;
        const int len = (int)strcspn(place, " ");

        *places += len + (place[len] == ' ');
        if (strncmp(place, "body:", 5) == 0) {
            snprintf(path, SCHEME_PLACE_MAX, "%.*s", len - 5, place + 5);
            return true;
        }
    }
    return false;
}

/* Appends a text for the customer. A UUID, an email address and a text of digits remain such. */
static void add_own_text(const char *text, int customer, struct buf *out)
{
    const int before_domain = (int)strcspn(text, "@");

    if (strlen(text) == UUID_LEN && strspn(text, "0123456789abcdefABCDEF-") == UUID_LEN)
        buf_format(out, "%.*sc%0*d", UUID_LEN - UUID_DIGITS - 1, text, UUID_DIGITS, customer);
    else
        buf_format(out, "%.*s%0*d%s", before_domain, text, UUID_DIGITS, customer,
                   text + before_domain);
}

/* Appends an override and its NUL, if the path has a value that every sample repeats. */
static void add_own_value(const struct customer_sample *sample, const struct fields *usual,
                          const char *path, struct buf *out)
{
    struct json_object *member = field_walk(usual->event, path);
    const struct form_text value = value_at(usual, path);
    const bool is_number = json_object_is_type(member, json_type_int);
    const bool is_text = usual->event == NULL || json_object_is_type(member, json_type_string);
    char text[256];

    snprintf(text, sizeof(text), "%.*s", (int)value.len, value.at);
    if (!is_number && (!is_text || value.len == 0 || strstr(text, sample->event.id) != NULL))
        return;
    buf_format(out, "%s=", path);
    if (is_number)
        buf_format(out, "%" PRIu64,
                   json_object_get_uint64(member) + (uint64_t)sample->customer * NUMBER_STEP);
    else
        add_own_text(text, sample->customer, out);
    buf_add(out, "", 1);
}

static const char *without_prefix(const char *override)
{
    return override + (strncmp(override, "body:", 5) == 0 ? 5 : 0);
}

/* Returns whether it is this customer's turn for the n-th override, among those of its path. */
static bool is_customers(const struct cmd_values *all, int n, int customer)
{
    const char *own = without_prefix(all->of[n]);
    int earlier = 0, others = 0;

    for (int i = 0; i < all->count; i++) {
        if (i != n && strncmp(without_prefix(all->of[i]), own, strcspn(own, "=") + 1) == 0) {
            others++;
            earlier += i < n;
        }
    }
    return customer % (others + 1) == earlier;
}

/* Lists the overrides in own, and then the user's, which so take precedence. */
static void list_overrides(const struct customer_sample *sample, const struct buf *own,
                           struct cmd_values *out)
{
    const struct cmd_values *given = sample->event.overrides;

    for (size_t at = 0; at < own->len && out->count + given->count < CMD_REPEATS_MAX;
         at += strlen(own->data + at) + 1)
        out->of[out->count++] = own->data + at;
    for (int i = 0; i < given->count; i++) {
        if (is_customers(given, i, sample->customer))
            out->of[out->count++] = given->of[i];
    }
}

enum status customer_write(const struct customer_sample *sample, struct buf *out, bool *form)
{
    struct cmd_values overrides = {.count = 0};
    struct sample_event event = sample->event;
    char path[SCHEME_PLACE_MAX];
    SCOPED(fields) usual = {0};
    SCOPED(buf) own = BUF(INT32_MAX);

    if (sample->customer == 0 || sample->related == NULL)
        return sample_write(&event, out, form);
    event.overrides = &overrides;
    TRY(fields_read((struct customer_sample){.event = event}, &usual));
    for (const char *places = sample->related; next_path(&places, path);)
        add_own_value(sample, &usual, path, &own);
    TRY(buf_status(&own, ST_NOMEM));
    list_overrides(sample, &own, &overrides);
    return sample_write(&event, out, form);
}

enum status customer_values(const struct customer_sample *sample, const char *places,
                            struct buf *out)
{
    char path[SCHEME_PLACE_MAX];
    SCOPED(fields) fields = {0};

    TRY(fields_read(*sample, &fields));
    while (next_path(&places, path)) {
        const struct form_text value = value_at(&fields, path);

        if (value.len > 0)
            buf_format(out, "%.*s\n", (int)value.len, value.at);
    }
    return buf_status(out, ST_NOMEM);
}
