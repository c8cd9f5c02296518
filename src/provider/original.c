#include "provider/original.h"

#include "common/jsonbuild.h"
#include "common/jsontext.h"
#include "provider/resign.h"
#include "sensitive.h"
#include "signature.h"

#include <stdio.h>
#include <string.h>

enum { VALUE_MAX = 4096, WRAPPER_MAX = 4096, HEX_TAIL = 32 };

struct recorder {
    const struct scheme_policy *policy;
    const struct http_request *request;
    struct jsonbuild root, headers;
};

/* Records a header, unless its name is more sensitive than allowed or its value contains a
 * secret. */
static void keep_header(const struct recorder *r, const char *name, enum sensitivity allowed)
{
    char folded[SCHEME_PLACE_MAX] = "";
    const char *value;

    for (size_t i = 0; name != NULL && name[i] != '\0' && i + 1 < sizeof(folded); i++)
        folded[i] = sensitive_fold(name[i]);
    if (folded[0] == '\0' || sensitive_name(folded) > allowed)
        return;
    value = strcmp(folded, "content-type") == 0 ? http_param(r->request, "CONTENT_TYPE")
                                                : http_header(r->request, folded);
    if (value != NULL && field_plain(value, strlen(value), VALUE_MAX) &&
        !sensitive_text(r->policy, value, strlen(value)))
        jsonbuild_text(r->headers, folded, value);
}

static void keep_signed_headers(const struct recorder *r, const struct scheme *variant)
{
    char name[SCHEME_PLACE_MAX];

    keep_header(r, variant->id_header, SENSITIVE_YES);
    for (const char *at = variant->signed_text; (at = strstr(at, "{header:")) != NULL;) {
        at += strlen("{header:");
        snprintf(name, sizeof(name), "%.*s", (int)strcspn(at, " }"), at);
        keep_header(r, name, SENSITIVE_YES);
    }
    if (resign_possible(r->policy))
        return;
    keep_header(r, scheme_header(variant), SENSITIVE_YES);
    keep_header(r, scheme_time_header(variant), SENSITIVE_YES);
    if (variant->certificate != NULL) {
        keep_header(r, variant->certificate->header, SENSITIVE_YES);
        keep_header(r, "PayPal-Auth-Algo", SENSITIVE_YES);
    }
}

static void keep_text(const struct recorder *r, const char *name, const char *text, size_t len)
{
    jsonbuild_add(r->root, name, json_object_new_string_len(text, (int)len));
}

/* Records the signature's format. hookonce accepts several formats, but the provider's SDK, which
 * verifies the forward, may accept only the original one. */
static void keep_spelling(const struct recorder *r, const struct scheme *variant,
                          const char *header)
{
    const char spaced[] = {variant->separator, ' ', '\0'};
    struct signature signature = {.count = 0};
    size_t len = strlen(header);

    if (scheme_sends_secret(variant) ||
        signature_read(variant, r->request, NULL, header, &signature) != ST_OK)
        return;
    if (signature.t != NULL && field_plain(signature.t, signature.t_len, VALUE_MAX))
        keep_text(r, "time", signature.t, signature.t_len);
    if (variant->encoding == ENCODE_HEX_EITHER && len >= HEX_TAIL &&
        strpbrk(header + len - HEX_TAIL, "ABCDEF") != NULL &&
        strpbrk(header + len - HEX_TAIL, "abcdef") == NULL)
        jsonbuild_add(r->root, "upper", json_object_new_boolean(true));
    if (variant->separator > ' ' && strstr(header, spaced) != NULL)
        jsonbuild_add(r->root, "spaced", json_object_new_boolean(true));
}

static void keep_signatures(const struct recorder *r)
{
    struct jsonbuild signed_in = jsonbuild_add(r->root, "signed_in", json_object_new_object());

    for (const struct scheme *s = r->policy->scheme; s != NULL; s = resign_next(s)) {
        const char *name = scheme_header(s);
        const char *header = name == NULL ? NULL : http_header(r->request, name);

        keep_signed_headers(r, s);
        if (header == NULL)
            continue;
        jsonbuild_add(signed_in, name, json_object_new_boolean(true));
        keep_spelling(r, s, header);
    }
}

/* Records the query string verbatim, because the request context loses its order and encoding. This
 * is done only if the context has every parameter, so that none of them is sensitive. */
static void keep_query(const struct recorder *r, const char *context)
{
    const char *query = http_param(r->request, "QUERY_STRING"),
               *digest = r->policy->scheme->body_param;
    const char *stored = context == NULL ? NULL : jsonpath_find(context, "query");
    struct form form = {.store = NULL};
    char name[SCHEME_PLACE_MAX];
    bool complete;

    if (query == NULL || stored == NULL || !field_plain(query, strlen(query), VALUE_MAX) ||
        strpbrk(query, " #") != NULL || sensitive_text(r->policy, query, strlen(query)))
        return;
    complete = form_parse(query, strlen(query), &form) == ST_OK &&
               (digest == NULL || form_get(&form, digest) == NULL); /* re-signing adds the digest */
    for (size_t i = 0; complete && i < form.count; i++) {
        snprintf(name, sizeof(name), "%.*s", (int)form.fields[i].name.len, form.fields[i].name.at);
        complete = jsontext_member(stored, name) != NULL;
    }
    if (complete)
        jsonbuild_text(r->root, "query", query);
    form_release(&form);
}

/* Records the text around a list. It is stored with every element, so a large one is left out. */
static void keep_wrapper(const struct recorder *r, const char *text)
{
    const char *list = jsonpath_find(text, place_of(r->policy->scheme->each, "body:"));
    const char *after = "";
    size_t before = 0;

    if (list != NULL && (*list == '[' || *list == '{')) {
        before = (size_t)(list - text) + (*list == '[');
        after = jsontext_skip(list) - (*list == '[');
    }
    if (before + strlen(after) > WRAPPER_MAX)
        return;
    keep_text(r, "before", text, before);
    keep_text(r, "after", after, strlen(after));
}

void original_record(const struct scheme_policy *policy, const struct http_request *request,
                     const char *context, const struct event *whole, const char *const *places,
                     struct buf *out)
{
    struct recorder r = {
        .policy = policy, .request = request, .root = {json_object_new_object(), out}};

    r.headers = jsonbuild_add(r.root, "headers", json_object_new_object());
    keep_header(&r, "Content-Type", SENSITIVE_NO);
    keep_header(&r, "User-Agent", SENSITIVE_NO);
    for (; *places != NULL; places++)
        keep_header(&r, place_of(*places, "header:"), SENSITIVE_MAYBE);
    keep_signatures(&r);
    keep_query(&r, context);
    if (policy->scheme->each != NULL)
        keep_wrapper(&r, whole->text);
    jsonbuild_finish(r.root);
}
