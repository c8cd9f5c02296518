#include "notification.h"

#include "common/jsonscan.h"
#include "common/jsontext.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

static enum status reject(char detail[SCHEME_DETAIL_MAX], const char *reason, const char *field)
{
    snprintf(detail, SCHEME_DETAIL_MAX, "not a notification of this gateway: %s%s", reason, field);
    return ST_SIG_MALFORMED;
}

/* Returns how many bytes of a text are among the characters. */
static size_t count_among(struct form_text text, const char *characters)
{
    size_t count = 0;

    for (size_t i = 0; i < text.len; i++)
        count += text.at[i] != '\0' && strchr(characters, text.at[i]) != NULL;
    return count;
}

static int by_folded_name(const void *a, const void *b)
{
    const struct form_text x = (*(const struct form_field *const *)a)->name;
    const struct form_text y = (*(const struct form_field *const *)b)->name;
    int order = strncasecmp(x.at, y.at, x.len < y.len ? x.len : y.len);

    if (order == 0 && x.len != y.len)
        return x.len < y.len ? -1 : 1;
    return order != 0 ? order : memcmp(x.at, y.at, x.len);
}

/* A shop must not read another value than the one that was verified. PHP takes "a.b", "a b" and
 * "a_b[]" for "a_b", and a name with a separator could pass for several signed fields. */
static bool has_plain_name(const struct form_field *f)
{
    return !f->is_file && f->name.len > 0 && memchr(f->name.at, '\0', f->name.len) == NULL &&
           count_among(f->name, " .[\\&=:") == 0;
}

static enum status use_fields(struct notification *n, const struct form *fields, char *detail)
{
    n->fields = fields;
    free(n->sorted);
    n->sorted = calloc(fields->count + 1, sizeof(const void *));
    if (n->sorted == NULL)
        return ST_NOMEM;
    for (size_t i = 0; i < fields->count; i++) {
        n->sorted[i] = &fields->fields[i];
        if (!has_plain_name(n->sorted[i]))
            return reject(detail, "a field has an ambiguous name", "");
    }
    qsort(n->sorted, fields->count, sizeof(const void *), by_folded_name);
    for (size_t i = 1; i < fields->count; i++) {
        if (form_is_named(n->sorted[i], n->sorted[i - 1]->name))
            return reject(detail, "a field is repeated", "");
    }
    return ST_OK;
}

/* Takes a name or a value from valid JSON, with the colon or comma after it. */
static struct form_text take_token(const char **at)
{
    const char *begin = *at, *end = jsontext_skip(begin);
    const size_t quote = *begin == '"';

    *at = end + strspn(end, " \t\r\n:,");
    return (struct form_text){begin + quote, (size_t)(end - begin) - 2 * quote};
}

static enum status use_members(struct notification *n, const char *json, char *detail)
{
    struct form *members = &n->members;

    if (json == NULL || *json != '{')
        return reject(detail, "a JSON object is expected", "");
    n->json = json;
    members->fields = calloc(FORM_FIELDS_MAX, sizeof(*members->fields));
    if (members->fields == NULL)
        return ST_NOMEM;
    for (const char *at = jsontext_begin(json + 1); *at == '"'; members->count++) {
        if (members->count == FORM_FIELDS_MAX)
            return reject(detail, "it has too many fields", "");
        members->fields[members->count].name = take_token(&at);
        members->fields[members->count].value = take_token(&at);
    }
    return use_fields(n, members, detail);
}

static enum status use_encoded(struct notification *n, const char *name, char *detail)
{
    const struct form_text *text = form_get(n->form, name);

    n->decoded = BUF(SIZE_MAX - 1);
    if (text != NULL && decode_any_base64(text->at, text->len, &n->decoded) &&
        jsonscan_check(n->decoded.data, n->decoded.len) == ST_OK)
        return use_members(n, jsontext_begin(n->decoded.data), detail);
    return n->decoded.starved ? ST_NOMEM : reject(detail, "JSON in base64 is expected in ", name);
}

static bool has_field(const struct form *fields, const struct gateway_field *want)
{
    const struct form_text *value = form_get(fields, want->name);

    return value != NULL && value->len > 0 && (want->len == 0 || value->len == want->len) &&
           (want->characters == NULL || count_among(*value, want->characters) == value->len);
}

enum status notification_read(const struct gateway *gateway, const struct place_body *body,
                              struct notification *n, char detail[SCHEME_DETAIL_MAX])
{
    const char *problem;

    n->form = body->form;
    if (gateway->form == FORM_NONE)
        TRY(use_members(n, body->json, detail));
    else if (n->form != NULL)
        TRY(use_fields(n, n->form, detail));
    else
        return reject(detail, "a form is expected", "");
    if (gateway->encoded != NULL)
        TRY(use_encoded(n, gateway->encoded, detail));
    for (int i = 0; i < GATEWAY_REQUIRED; i++) {
        if (gateway->required[i].name != NULL && !has_field(n->fields, &gateway->required[i]))
            return reject(detail, "it has no valid ", gateway->required[i].name);
    }
    problem = gateway->problem != NULL ? gateway->problem(n) : NULL;
    return problem == NULL ? ST_OK : reject(detail, problem, "");
}

void notification_release(struct notification *n)
{
    free(n->sorted);
    form_release(&n->members);
    buf_release(&n->decoded);
}
