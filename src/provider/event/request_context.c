#include "provider/request_context.h"

#include "common/jsonbuild.h"
#include "place.h"
#include "provider/form.h"
#include "sensitive.h"

#include <stdio.h>
#include <string.h>

enum {
    NAME_BYTES = 72,
    VALUE_BYTES = 2048,
    FIELDS = 64,       /* limit for the headers, and again for the query */
    PART_BYTES = 8192, /* limit for the bytes of each of the two */
};

#define HEADER     "header:"
#define QUERY      "query:"
#define SEPARATORS " \t,"

/* How a field was selected. */
enum match { MATCH_NONE, MATCH_PATTERN, MATCH_NAME };

struct collector {
    const struct scheme_policy *policy;
    const char *selection;
    bool defaults;
    bool is_data;
    size_t room; /* bytes left for the current part */
    size_t kept; /* fields of both parts */
    struct buf *header_names;
};

/* Moves *at to the next word and returns its length, 0 at the end. */
static size_t next_word(const char **at)
{
    *at += strspn(*at, SEPARATORS);
    return strcspn(*at, SEPARATORS);
}

static bool is_off(const char *word, size_t len)
{
    return len == strlen("off") && strncmp(word, "off", len) == 0;
}

bool request_context_valid(const char *selection)
{
    for (size_t len; (len = next_word(&selection)) > 0; selection += len) {
        const char *name = place_of(selection, selection[0] == 'h' ? HEADER : QUERY);

        if (!is_off(selection, len) &&
            (name == NULL || name == selection + len || memchr(selection, '*', len - 1) != NULL))
            return false;
    }
    return true;
}

bool request_context_has_defaults(const char *selection)
{
    for (size_t len; selection != NULL && (len = next_word(&selection)) > 0; selection += len) {
        if (is_off(selection, len))
            return false;
    }
    return true;
}

static bool fold_name(const char *name, size_t len, char folded[NAME_BYTES + 1])
{
    if (len == 0 || len > NAME_BYTES)
        return false;
    memset(folded, 0, NAME_BYTES + 1);
    for (size_t i = 0; i < len; i++)
        folded[i] = sensitive_fold(name[i]);
    return true;
}

/* Returns the rest of a folded name after len bytes of prefix, NULL if it begins otherwise. */
static const char *after(const char *folded, const char *prefix, size_t len)
{
    for (size_t i = 0; i < len; i++) {
        if (folded[i] != sensitive_fold(prefix[i]))
            return NULL;
    }
    return folded + len;
}

/* Looks for a name in a list of places of one kind: "header:X-Topic + digest",
 * "header:X-Acme-*". */
static enum match find_place(const char *places, const char *kind, const char *folded)
{
    enum match match = MATCH_NONE;

    for (size_t len; places != NULL && (len = next_word(&places)) > 0; places += len) {
        const char *name = place_of(places, kind);
        bool pattern = places[len - 1] == '*';
        const char *rest = name == NULL ? NULL : after(folded, name, len - strlen(kind) - pattern);

        if (rest != NULL && pattern)
            match = MATCH_PATTERN;
        else if (rest != NULL && *rest == '\0')
            return MATCH_NAME;
    }
    return match;
}

/* Skips the "X-" of a header name, or Twilio's "I-". */
static const char *vendor_of(const char *name)
{
    return name[0] != '\0' && name[1] == '-' ? name + 2 : name;
}

/* Returns whether two names begin with the same word: x-wc-webhook-source, X-WC-Signature. */
static bool same_vendor(const char *folded, const char *known)
{
    const char *rest;

    if (known == NULL)
        return false;
    known = vendor_of(known);
    rest = after(vendor_of(folded), known, strcspn(known, "-_ "));
    return rest != NULL && *rest == '-';
}

/* Decides whether a header is one of the provider's own. MATCH_NAME: it holds the event's id or
 * type. MATCH_PATTERN: it has the vendor prefix of such a header, of the signature header or of the
 * provider's name. */
static enum match own_header(const struct scheme *scheme, const char *folded)
{
    bool vendor = same_vendor(folded, scheme->provider);

    for (int i = 0; i < 2 * SCHEME_PLACES; i++) {
        const char *where = (i % 2 == 0 ? scheme->id : scheme->type)[i / 2].where;

        if (where == NULL || strstr(where, HEADER) == NULL)
            continue;
        if (find_place(where, HEADER, folded) == MATCH_NAME)
            return MATCH_NAME;
        vendor = vendor || same_vendor(folded, place_of(where, HEADER));
    }
    for (; !vendor && scheme != NULL; scheme = scheme->next_variant)
        vendor = same_vendor(folded, scheme_header(scheme));
    return vendor ? MATCH_PATTERN : MATCH_NONE;
}

/* Includes numbered signatures, which providers send while secrets are rotated. */
static bool holds_signature(const struct scheme *scheme, const char *kind, const char *folded)
{
    for (; scheme != NULL; scheme = scheme->next_variant) {
        const char *name = place_of(scheme->signature, kind);
        const char *rest = name == NULL ? NULL : after(folded, name, strlen(name));

        if (rest != NULL && rest[strspn(rest, "-0123456789")] == '\0')
            return true;
    }
    return false;
}

bool request_context_never_keeps(const struct scheme *scheme, const char *kind, const char *folded)
{
    return holds_signature(scheme, kind, folded) ||
           (strcmp(kind, HEADER) == 0 &&
            (strstr(folded, "cookie") != NULL || strcmp(folded, "authorization") == 0 ||
             strcmp(folded, "proxy-authorization") == 0));
}

bool request_context_lists(const char *selection, const char *kind, const char *folded)
{
    enum match match = find_place(selection, kind, folded);

    if (strcmp(kind, QUERY) == 0)
        return match != MATCH_NONE || request_context_has_defaults(selection);
    return match == MATCH_NAME;
}

/* Reads fields that end at the first character of separators, and whose names end at either. */
static void add_credentials(const char *selection, const char *kind, const char *at,
                            const char *separators, struct redactor *secrets)
{
    const char end[] = {separators[0], '\0'};
    char folded[NAME_BYTES + 1], value[REDACT_TEXT_MAX];

    for (size_t len; at != NULL && *at != '\0'; at += len + (at[len] != '\0')) {
        size_t name_len = strcspn(at, separators);

        len = strcspn(at, end);
        if (name_len == len || !fold_name(at, name_len, folded) ||
            !request_context_lists(selection, kind, folded) ||
            sensitive_name(folded) == SENSITIVE_NO)
            continue;
        name_len += 1 + strspn(at + name_len + 1, " ");
        snprintf(value, sizeof(value), "%.*s", (int)(len - name_len), at + name_len);
        redactor_add(secrets, value);
        explicit_bzero(value, sizeof(value));
    }
}

void request_context_add_credentials(const char *selection, const char *headers, const char *query,
                                     struct redactor *secrets)
{
    add_credentials(selection, HEADER, headers, "\n:", secrets);
    add_credentials(selection, QUERY, query != NULL && *query == '?' ? query + 1 : query,
                    "&=", secrets);
}

const char *request_context_refused(const struct scheme *scheme, bool forwards,
                                    const char **selection, int *len)
{
    char folded[NAME_BYTES + 1];

    while (*selection != NULL && (*len = (int)next_word(selection)) > 0) {
        const char *place = *selection, *kind = place[0] == 'h' ? HEADER : QUERY;
        const char *name = place_of(place, kind);

        *selection += *len;
        if (name != NULL && place[*len - 1] != '*' &&
            (!fold_name(name, (size_t)(*selection - name), folded) ||
             (!forwards && sensitive_name(folded) == SENSITIVE_YES) ||
             request_context_never_keeps(scheme, kind, folded)))
            return place;
    }
    return NULL;
}

static bool wants_name(const struct collector *c, const char *kind, const char *folded,
                       enum match by_default)
{
    enum match match = find_place(c->selection, kind, folded);

    if (c->defaults && by_default > match)
        match = by_default;
    return match != MATCH_NONE && !holds_signature(c->policy->scheme, kind, folded) &&
           sensitive_name(folded) <= (match == MATCH_NAME ? SENSITIVE_MAYBE : SENSITIVE_NO);
}

/* Accepts a field, and counts it, if it fits and contains no secret. A long value is dropped rather
 * than truncated, because a truncated value could be mistaken for a different one. */
static bool accept_field(struct collector *c, struct form_text name, struct form_text value)
{
    if (value.len > VALUE_BYTES || name.len + value.len > c->room ||
        sensitive_text(c->policy, name.at, name.len) ||
        sensitive_text(c->policy, value.at, value.len))
        return false;
    c->room -= name.len + value.len;
    c->kept++;
    return true;
}

static void add_header(struct collector *c, const char *name, const char *value,
                       struct jsonbuild headers)
{
    if (value == NULL || !accept_field(c, (struct form_text){name, strlen(name)},
                                       (struct form_text){value, strlen(value)}))
        return;
    jsonbuild_bytes(headers, name, value, strlen(value));
    buf_text(c->header_names, " ");
    buf_text(c->header_names, name);
}

static void add_headers(struct collector *c, const struct http_request *request,
                        struct jsonbuild headers)
{
    char *const *variable = request->variables == NULL ? NULL : request->variables(request->io);
    char folded[NAME_BYTES + 1];

    c->room = PART_BYTES;
    if (c->is_data)
        add_header(c, "content-type", http_param_or_empty(request, "CONTENT_TYPE"), headers);
    for (int count = 0; variable != NULL && *variable != NULL && count < FIELDS; variable++) {
        bool bare = place_of(*variable, "CONTENT_TYPE=") != NULL; /* CGI gives it no prefix */
        const char *name = bare ? *variable : place_of(*variable, "HTTP_");

        if (name == NULL || (bare && c->is_data) || !fold_name(name, strcspn(name, "="), folded) ||
            !wants_name(c, HEADER, folded, own_header(c->policy->scheme, folded)))
            continue;
        add_header(c, folded,
                   bare ? http_param(request, "CONTENT_TYPE") : http_header(request, folded),
                   headers);
        count++;
    }
}

/* Returns the next field from the given one on that has the name of field i, or form->count. */
static size_t find_same(const struct form *form, size_t i, size_t from)
{
    const struct form_text *name = &form->fields[i].name;

    while (from < form->count && (form->fields[from].name.len != name->len ||
                                  memcmp(form->fields[from].name.at, name->at, name->len) != 0))
        from++;
    return from;
}

/* A repeated parameter becomes an array, as in a form. */
static void add_parameter(const struct form *form, size_t i, struct jsonbuild parameters)
{
    const struct form_field *fields = form->fields;
    char name[NAME_BYTES + 1] = "";
    struct jsonbuild values;

    for (size_t at = 0; at < fields[i].name.len; at++) /* NUL is stored as U+FFFD, like 0xff */
        name[at] = fields[i].name.at[at] == '\0' ? '\xff' : fields[i].name.at[at];
    if (find_same(form, i, i + 1) == form->count) {
        jsonbuild_bytes(parameters, name, fields[i].value.at, fields[i].value.len);
        return;
    }
    values = jsonbuild_array(parameters, name);
    for (size_t k = i; k < form->count; k = find_same(form, i, k + 1))
        jsonbuild_bytes(values, NULL, fields[k].value.at, fields[k].value.len);
}

static void filter_query(struct collector *c, struct form *form)
{
    char folded[NAME_BYTES + 1];
    size_t count = 0;

    c->room = PART_BYTES;
    for (size_t i = 0; i < form->count && count < FIELDS; i++) {
        const struct form_field field = form->fields[i];

        if (fold_name(field.name.at, field.name.len, folded) &&
            wants_name(c, QUERY, folded, MATCH_PATTERN) && accept_field(c, field.name, field.value))
            form->fields[count++] = field;
    }
    form->count = count;
}

static void add_query(struct collector *c, const char *query, struct jsonbuild parameters)
{
    SCOPED(form) form = {0};
    const enum status status = query == NULL ? ST_FORM : form_parse(query, strlen(query), &form);

    if (status == ST_NOMEM)
        buf_starve(parameters.out);
    if (status != ST_OK)
        return;
    filter_query(c, &form);
    for (size_t i = 0; i < form.count; i++) {
        if (find_same(&form, i, 0) == i)
            add_parameter(&form, i, parameters);
    }
}

enum status request_context(const struct scheme_policy *policy, const char *selection,
                            const struct http_request *request, bool is_data, struct buf *out,
                            struct jsonbuild *root, struct buf *header_names)
{
    struct collector c = {.policy = policy,
                          .selection = selection,
                          .defaults = request_context_has_defaults(selection),
                          .is_data = is_data,
                          .header_names = header_names};

    *root = jsonbuild_new_object(out);
    buf_reset(header_names, SIZE_MAX - 1);
    add_headers(&c, request, jsonbuild_object(*root, "headers"));
    add_query(&c, http_param(request, "QUERY_STRING"), jsonbuild_object(*root, "query"));
    if (buf_failed(out) || buf_failed(header_names))
        return ST_NOMEM;
    if (c.kept == 0)
        buf_release(out);
    return ST_OK;
}
