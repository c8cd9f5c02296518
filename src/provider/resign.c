#include "provider/resign.h"

#include "common/clock.h"
#include "common/jsonbuild.h"
#include "common/jsonquote.h"
#include "common/jsonscan.h"
#include "common/jsontext.h"
#include "common/text.h"
#include "form_body.h"
#include "place.h"
#include "provider/payload.h"
#include "provider/scheme_sign.h"
#include "sensitive.h"

#include <inttypes.h>
#include <json-c/json_object_iterator.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <time.h>

/* The body, as the provider would send it. */

#define URLENCODED "application/x-www-form-urlencoded"

enum { MASK_LEN = sizeof(MASK_TEXT) - 1 };

struct resign_body {
    struct buf *bytes; /* the caller's, empty on entry */
    enum payload_format format;
    char content_type[512];
};

static void add_event(const struct stored_event *event, bool in_list, struct buf *out)
{
    /* The last element of a multipart list stores the whole form as raw, which is not the
     * element. */
    if (event->raw != NULL && !(in_list && strncmp(event->raw, "--", 2) == 0))
        buf_add(out, event->raw, event->raw_len);
    else
        jsonpath_compact(event->payload, out);
}

/* Builds the smallest wrapper that has a list at the path. */
static void add_at_path(const char *path, const struct stored_event *event, struct buf *out)
{
    char closing[JSONSCAN_DEPTH_MAX];
    size_t depth = 0, len;

    for (; path != NULL && *path != '\0' && depth < sizeof(closing);
         path += len + (path[len] == '.')) {
        len = strcspn(path, ".");
        closing[depth] = jsonpath_index(path, len) == 0 ? ']' : '}';
        buf_text(out, closing[depth] == ']' ? "[" : "{");
        if (closing[depth++] == '}') {
            jsonquote(path, len, out);
            buf_text(out, ":");
        }
    }
    buf_text(out, "[");
    add_event(event, true, out);
    buf_text(out, "]");
    while (depth > 0)
        buf_add(out, &closing[--depth], 1);
}

static void add_wrapped(const struct scheme *scheme, const struct stored_event *event,
                        struct json_object *original, struct buf *out)
{
    const char *before = json_object_get_string(field_get(original, "before"));
    const char *after = json_object_get_string(field_get(original, "after"));

    if (scheme->each == NULL) {
        add_event(event, false, out);
    } else if (before == NULL || after == NULL) {
        add_at_path(place_of(scheme->each, "body:"), event, out);
    } else {
        buf_text(out, before);
        add_event(event, *before != '\0', out);
        buf_text(out, after);
    }
}

static void replace(struct buf *bytes, const struct buf *with)
{
    buf_wipe(bytes);
    *bytes = *with;
}

static void put_in_field(const char *field, struct buf *bytes)
{
    struct buf form;

    buf_init(&form, bytes->cap);
    form_escape(field, &form);
    buf_text(&form, "=");
    form_escape(bytes->data, &form);
    replace(bytes, &form);
}

/* Reduces a stored Mollie event to what Mollie sent: the id, without the object that mollie.c
 * fetched. */
static void reduce_to_id(struct buf *bytes)
{
    const struct place_body stored = {.json = bytes->data};
    struct buf id;

    buf_init(&id, bytes->cap);
    if (place_read("body:id", NULL, &stored, NUMBERS_NONE, &id) == FIELD_OK && id.len > 0 &&
        !buf_failed(&id))
        put_in_field("id", &id);
    buf_text(&id, "");
    replace(bytes, &id);
}

static enum payload_format format_of(const struct scheme *scheme, const char *type)
{
    if (scheme->form == FORM_NONE)
        return PAYLOAD_JSON;
    if (strncasecmp(type, URLENCODED, strlen(URLENCODED)) == 0)
        return PAYLOAD_URLENCODED;
    return multipart_is(type) ? PAYLOAD_MULTIPART : PAYLOAD_JSON;
}

/* Chooses the Content-Type. type is the original one, or NULL. The type is guessed if it is
 * unknown, or if only the JSON inside a form was stored. */
static void choose_type(const struct scheme *scheme, const char *type, struct resign_body *body)
{
    const char *text = body->bytes->data;
    bool json = *jsontext_begin(text) == '{' || *jsontext_begin(text) == '[';

    if (json && type != NULL && format_of(scheme, type) != PAYLOAD_JSON) {
        type = scheme->form_field != NULL ? URLENCODED : NULL;
        if (type != NULL)
            put_in_field(scheme->form_field, body->bytes);
    }
    if (type == NULL && (json || scheme->form == FORM_NONE))
        type = "application/json";
    if (type == NULL && strncmp(text, "--", 2) == 0)
        snprintf(body->content_type, sizeof(body->content_type),
                 "multipart/form-data; boundary=\"%.*s\"", (int)strcspn(text + 2, "\r\n"),
                 text + 2);
    else
        snprintf(body->content_type, sizeof(body->content_type), "%s",
                 type == NULL ? URLENCODED : type);
    body->format = format_of(scheme, body->content_type);
}

/* Returns the Content-Type if the body is a form, else NULL. */
static const char *resign_form_type(const struct resign_body *body)
{
    return body->format == PAYLOAD_JSON ? NULL : body->content_type;
}

/* Copies a body with each mask replaced by its own offset, in hex. Reading a place in the copy then
 * yields the offset of the mask that is there. */
static void number_masks(const struct buf *bytes, struct buf *out)
{
    size_t copied = 0;

    for (size_t at = 0; at + MASK_LEN <= bytes->len; at++) {
        if (at < copied || memcmp(bytes->data + at, MASK_TEXT, MASK_LEN) != 0)
            continue;
        buf_add(out, bytes->data + copied, at - copied);
        buf_format(out, "%08zx", at);
        copied = at + MASK_LEN;
    }
    buf_add(out, bytes->data + copied, bytes->len - copied);
}

struct mask {
    size_t at; /* SIZE_MAX: the secret is not masked */
    bool in_json;
};

/* Finds the mask at the place where the provider sends the secret. Asterisks elsewhere may be a
 * customer's text, and must not be replaced by the secret. */
static enum status find_mask(const struct scheme *scheme, const struct resign_body *body,
                             struct mask *mask)
{
    struct unverified opened = {.body.json = NULL};
    struct buf numbered, value;
    enum status status;

    buf_init(&numbered, body->bytes->len);
    buf_init(&value, body->bytes->len);
    number_masks(body->bytes, &numbered);
    status = buf_status(&numbered, ST_INTERNAL);
    if (status == ST_OK)
        status =
            unverified_open(scheme, resign_form_type(body), numbered.data, numbered.len, &opened);
    *mask = (struct mask){SIZE_MAX, opened.body.json != NULL};
    if (status == ST_OK &&
        place_read(scheme->signature, NULL, &opened.body, NUMBERS_NONE, &value) == FIELD_OK &&
        value.len == MASK_LEN)
        mask->at = strtoul(value.data, NULL, 16);
    if (buf_failed(&value))
        status = ST_NOMEM;
    unverified_release(&opened);
    buf_release(&numbered);
    buf_wipe(&value);
    return status;
}

static void add_secret(const struct scheme_policy *policy, bool in_json, bool in_url,
                       struct buf *out)
{
    struct buf token, quoted;

    buf_init_secret(&token, out->cap);
    buf_init_secret(&quoted, out->cap);
    scheme_token(&(struct scheme_signing){.policy = policy}, &token);
    jsonquote(token.data, token.len, &quoted);
    if (buf_failed(&token) || buf_failed(&quoted)) {
        buf_starve(out);
    } else {
        const char *text = in_json ? quoted.data + 1 : token.data;

        quoted.data[quoted.len - 1] = '\0';
        if (in_url)
            form_escape(text, out);
        else
            buf_text(out, text);
    }
    buf_wipe(&token);
    buf_wipe(&quoted);
}

static enum status restore_secret(const struct scheme_policy *policy, struct resign_body *body)
{
    struct buf *bytes = body->bytes, restored;
    struct mask mask;
    enum status status = find_mask(policy->scheme, body, &mask);

    if (status != ST_OK || mask.at >= bytes->len ||
        strncmp(bytes->data + mask.at, MASK_TEXT, MASK_LEN) != 0)
        return status;
    buf_init_secret(&restored, bytes->cap);
    buf_add(&restored, bytes->data, mask.at);
    add_secret(policy, mask.in_json, body->format == PAYLOAD_URLENCODED, &restored);
    buf_add(&restored, bytes->data + mask.at + MASK_LEN, bytes->len - mask.at - MASK_LEN);
    replace(bytes, &restored);
    return buf_status(bytes, ST_TOO_LARGE);
}

/* Wraps an element as a list of one, and restores a secret that the provider sends in the body.
 * original: the record of original.h, or NULL. Errors as in resign. */
static enum status resign_body(const struct scheme_policy *policy, const struct stored_event *event,
                               struct json_object *original, struct resign_body *body)
{
    const struct scheme *scheme = policy->scheme;
    const char *type = json_object_get_string(field_walk(original, "headers.content-type"));

    buf_text(body->bytes, ""); /* a form may be empty */
    add_wrapped(scheme, event, original, body->bytes);
    if (!buf_failed(body->bytes) && scheme->protocol == PROTOCOL_MOLLIE) {
        reduce_to_id(body->bytes);
        type = URLENCODED;
    }
    if (!buf_failed(body->bytes))
        choose_type(scheme, type, body);
    if (!buf_failed(body->bytes) && scheme_sends_secret(scheme) &&
        place_of(scheme->signature, "body:") != NULL)
        return restore_secret(policy, body);
    return buf_status(body->bytes, ST_TOO_LARGE);
}

/* The headers and the query string. The buffers record a lack of memory. */

enum { VALUE_MAX = 16384 };

struct head {
    struct jsonbuild headers; /* by their names in lower case */
    struct buf query;         /* empty, or "?" and the whole query that the receiver sees */
    size_t given;             /* bytes of query that come from the target URL */
    struct signed_request *out;
};

/* Hop-by-hop headers, which are stored with context = header:* but must not be forwarded. */
static const char hop_by_hop[] = "host connection keep-alive content-length content-encoding te "
                                 "transfer-encoding trailer upgrade expect accept-encoding proxy";

static const char *fold(const char *name, char folded[SCHEME_PLACE_MAX])
{
    memset(folded, 0, SCHEME_PLACE_MAX);
    for (size_t i = 0; name != NULL && name[i] != '\0' && i + 1 < SCHEME_PLACE_MAX; i++)
        folded[i] = sensitive_fold(name[i]);
    return folded;
}

/* Returns a header's value; NULL if it is not set, or if name is NULL. */
static const char *head_get(const struct head *h, const char *name)
{
    char folded[SCHEME_PLACE_MAX];

    return json_object_get_string(field_get(h->headers.node, fold(name, folded)));
}

/* Sets a header, or removes it if value is NULL. Does nothing if name is NULL. */
static void head_set(struct head *h, const char *name, const char *value)
{
    char folded[SCHEME_PLACE_MAX];

    if (name != NULL)
        jsonbuild_text(h->headers, fold(name, folded), value);
}

/* Adds each "Name: value" line whose header is not set yet. Modifies lines. */
static void head_add_missing(struct head *h, char *lines)
{
    for (char *line; (line = strsep(&lines, "\n")) != NULL;) {
        const char *name = strsep(&line, ":");

        if (line != NULL && head_get(h, name) == NULL)
            head_set(h, name, line + strspn(line, " "));
    }
}

/* Calls visit for each string member of an object, and for each string in a member that is an
 * array. */
static void each_text(struct head *h, struct json_object *object,
                      void (*visit)(struct head *, const char *name, const char *text))
{
    struct json_object_iterator at, end;

    if (!json_object_is_type(object, json_type_object))
        return;
    end = json_object_iter_end(object);
    for (at = json_object_iter_begin(object); !json_object_iter_equal(&at, &end);
         json_object_iter_next(&at)) {
        struct json_object *value = json_object_iter_peek_value(&at);
        bool many = json_object_is_type(value, json_type_array);

        for (size_t i = 0; i < (many ? json_object_array_length(value) : 1); i++) {
            struct json_object *one = many ? json_object_array_get_idx(value, i) : value;

            if (json_object_is_type(one, json_type_string))
                visit(h, json_object_iter_peek_name(&at), json_object_get_string(one));
        }
    }
}

/* Returns whether the target URL has a parameter. A stored parameter is not signed, so it must not
 * override a configured one. */
static bool is_given(struct head *h, const char *name)
{
    struct form form = {.store = NULL};
    enum status status =
        h->given == 0 ? ST_FORM : form_parse(h->query.data + 1, h->given - 1, &form);
    bool given = status == ST_OK && form_get(&form, name) != NULL;

    if (status == ST_NOMEM)
        buf_starve(&h->query);
    form_release(&form);
    return given;
}

static void add_parameter(struct head *h, const char *name, const char *value)
{
    if (is_given(h, name))
        return;
    buf_text(&h->query, h->query.len == 0 ? "?" : "&");
    form_escape(name, &h->query);
    buf_text(&h->query, "=");
    form_escape(value, &h->query);
}

static void add_query_of(struct head *h, const char *url)
{
    const char *query = url == NULL ? "" : url + strcspn(url, "?#");

    if (strcspn(query, "#") > 1)
        buf_add(&h->query, query, strcspn(query, "#"));
}

static void add_query(struct head *h, const struct scheme_policy *policy,
                      struct json_object *context, const char *url)
{
    const char *verbatim = json_object_get_string(field_walk(context, "original.query"));
    struct json_object *stored = field_get(context, "query");

    add_query_of(h, url);
    h->given = h->query.len;
    if (h->given == 0 && verbatim != NULL)
        buf_format(&h->query, "?%s", verbatim);
    else if (h->given == 0 && !policy->scheme->url_varies)
        add_query_of(h, policy->url); /* signed, so it keeps its order and spelling */
    if (h->query.len > h->given || !json_object_is_type(stored, json_type_object))
        return;
    if (policy->scheme->body_param != NULL)
        json_object_object_del(stored, policy->scheme->body_param); /* re-signing adds the digest */
    each_text(h, stored, add_parameter);
}

/* Sets X-Forwarded-Proto and X-Forwarded-Host, from which the application can reconstruct the
 * public URL that the signature covers. */
static void add_public_host(struct head *h, const char *url)
{
    char origin[2 * SCHEME_PLACE_MAX], *host = origin;
    const char *user;

    snprintf(origin, sizeof(origin), "%s", url);
    head_set(h, "x-forwarded-proto", strsep(&host, ":"));
    if (host == NULL)
        return;
    host += strspn(host, "/");
    host[strcspn(host, "/?#")] = '\0';
    user = strrchr(host, '@');
    head_set(h, "x-forwarded-host", user == NULL ? host : user + 1);
}

/* Initializes h with the headers and the query in a request context, which may be NULL. head_finish
 * must follow. */
static void head_begin(struct head *h, const struct scheme_policy *policy,
                       struct json_object *context, const char *url, struct signed_request *out)
{
    *h = (struct head){.headers = {json_object_new_object(), &out->headers}, .out = out};
    buf_init_secret(&h->query, out->query.cap);
    each_text(h, field_get(context, "headers"), head_set);
    each_text(h, field_walk(context, "original.headers"), head_set);
    if (policy->url != NULL)
        add_public_host(h, policy->url);
    add_query(h, policy, context, url);
}

static void write_header(struct head *h, const char *name, const char *value)
{
    if (!text_has_word(hop_by_hop, name) && place_of(name, "hookonce-") == NULL &&
        field_plain(value, strlen(value), VALUE_MAX))
        buf_format(&h->out->headers, "%s: %s\n", name, value);
}

/* Writes the headers and the query of the request, and releases h. ST_NOMEM, ST_TOO_LARGE. */
static enum status head_finish(struct head *h)
{
    enum status status = buf_status(&h->query, ST_TOO_LARGE);

    each_text(h, h->headers.node, write_header);
    if (h->query.len > h->given)
        buf_text(&h->out->query, h->query.data + h->given + 1);
    json_object_put(h->headers.node);
    buf_wipe(&h->query);
    if (status == ST_OK)
        status = buf_status(&h->out->query, ST_TOO_LARGE);
    return status == ST_OK ? buf_status(&h->out->headers, ST_TOO_LARGE) : status;
}

static const char *head_variable(void *io, const char *name)
{
    const struct head *h = io;

    if (strcmp(name, "QUERY_STRING") == 0)
        return h->query.len == 0 ? NULL : h->query.data + 1;
    return head_get(h, place_of(name, "HTTP_"));
}

/* Returns h as a request, so that place_read can read its headers and query. */
static struct http_request head_request(struct head *h)
{
    return (struct http_request){.io = h, .param = head_variable};
}

/* The signature. */

enum { HEAD_MAX = 1 << 18, STAMP_MAX = 64, SECONDS_DIGITS = 11, DATE_LEN = 19 };

struct job {
    const struct scheme_policy *policy;
    const struct stored_event *event;
    struct json_object *original;
    struct resign_body body;
    struct unverified opened; /* if a part of the body is signed */
    struct head head;
};

/* GitHub also sends a SHA-1 signature, and older applications check only that one. */
static const struct scheme github_sha1 = {.provider = "github",
                                          .signature = "header:X-Hub-Signature",
                                          .prefix = "sha1=",
                                          .signed_text = "{body}",
                                          .hash = DIGEST_SHA1,
                                          .key = KEY_TEXT};

const struct scheme *resign_next(const struct scheme *variant)
{
    bool is_github =
        variant != &github_sha1 && strcmp(variant->provider, github_sha1.provider) == 0;

    return is_github && variant->next_variant == NULL ? &github_sha1 : variant->next_variant;
}

/* GitLab's secrets are tokens, or signing keys if they begin with whsec_. */
static bool secret_fits(const struct scheme_policy *policy, const struct scheme *variant, int n)
{
    enum scheme_key form = scheme_key_form(policy, variant);
    const char *text = policy->secrets.of[n].text;

    if (scheme_sends_secret(variant))
        return variant->next_variant == NULL || place_of(text, "whsec_") == NULL;
    return variant->algorithm == ALGORITHM_HMAC && scheme_is_hmac_key(form, text, strlen(text));
}

/* Returns a policy that borrows the secrets with which a variant can sign. */
static struct scheme_policy policy_for(const struct scheme_policy *policy,
                                       const struct scheme *variant)
{
    struct scheme_policy own = *policy;

    own.scheme = variant;
    own.secrets.count = 0;
    for (int n = 0; n < policy->secrets.count; n++) {
        if (secret_fits(policy, variant, n))
            own.secrets.of[own.secrets.count++] = policy->secrets.of[n];
    }
    if (own.secrets.count == 0 && scheme_sends_secret(variant))
        own.secrets = policy->secrets;
    return own;
}

bool resign_possible(const struct scheme_policy *policy)
{
    const struct scheme *scheme = policy->scheme;

    if (scheme_sends_secret(scheme))
        return true;
    if (place_of(scheme->signature, "body:") != NULL)
        return scheme->timestamp == NULL; /* the original never expires */
    return scheme->algorithm == ALGORITHM_HMAC && place_of(scheme->timestamp, "body:") == NULL &&
           (policy->secrets.count == 0 || policy_for(policy, scheme).secrets.count > 0);
}

/* Writes the time in the format of a sample: seconds, milliseconds or RFC 3339. */
static void format_now(const char *sample, char stamp[STAMP_MAX])
{
    time_t now = (time_t)clock_wall();
    size_t len = sample == NULL ? 0 : strlen(sample);
    const char *zone;
    struct tm utc;

    if (len < DATE_LEN || gmtime_r(&now, &utc) == NULL) {
        snprintf(stamp, STAMP_MAX, "%" PRId64 "%s", (int64_t)now,
                 len > SECONDS_DIGITS ? "000" : "");
        return;
    }
    strftime(stamp, STAMP_MAX, "%Y-%m-%dT%H:%M:%S", &utc);
    sample += DATE_LEN;
    zone = sample + strcspn(sample, "+-");
    snprintf(stamp + DATE_LEN, STAMP_MAX - DATE_LEN, "%.*s%s", (int)(zone - sample), sample,
             *zone == '\0' ? "" : "+00:00");
}

static enum status sign_variant(struct job *job, const struct scheme_policy *policy)
{
    const struct scheme *variant = policy->scheme;
    const char *sample = json_object_get_string(field_get(job->original, "time"));
    const char *id = head_get(&job->head, variant->id_header);
    const struct http_request request = head_request(&job->head);
    char stamp[STAMP_MAX];
    struct scheme_signing signing = {.policy = policy,
                                     .body = job->body.bytes->data,
                                     .len = job->body.bytes->len,
                                     .id = id != NULL ? id : job->event->id,
                                     .type = job->event->type,
                                     .form = job->body.format == PAYLOAD_URLENCODED,
                                     .stamp = stamp,
                                     .upper = field_get(job->original, "upper") != NULL,
                                     .spaced = field_get(job->original, "spaced") != NULL,
                                     .request = &request,
                                     .places = &job->opened.body};
    struct buf lines;
    enum status status;

    signing.all = variant->separator != '\0';
    format_now(sample != NULL ? sample : head_get(&job->head, scheme_time_header(variant)), stamp);
    head_set(&job->head, scheme_header(variant), NULL);
    head_set(&job->head, scheme_time_header(variant), NULL);
    buf_init_secret(&lines, HEAD_MAX);
    status = scheme_sign(&signing, &job->head.query, &lines);
    head_add_missing(&job->head, lines.data);
    buf_wipe(&lines);
    return status;
}

/* Returns whether to sign with a variant: those that the original request used are repeated. If
 * they are unknown, the first variant is used, and also those of Standard Webhooks, whose headers
 * are harmless to an application that ignores them. */
static bool is_wanted(const struct job *job, const struct scheme *variant)
{
    struct json_object *signed_in = field_get(job->original, "signed_in");

    if (job->policy->scheme->next_variant == NULL)
        return true;
    if (signed_in == NULL || scheme_header(variant) == NULL)
        return variant == job->policy->scheme || variant->id_header != NULL;
    return field_get(signed_in, scheme_header(variant)) != NULL;
}

static enum status sign_all(struct job *job)
{
    const struct scheme *scheme = job->policy->scheme;
    enum status status = ST_OK;

    if (!resign_possible(job->policy) || place_of(scheme->signature, "body:") != NULL)
        return ST_OK;
    if (scheme_reads_body(scheme))
        status = unverified_open(scheme, resign_form_type(&job->body), job->body.bytes->data,
                                 job->body.bytes->len, &job->opened);
    for (; status == ST_OK && scheme != NULL; scheme = resign_next(scheme)) {
        const struct scheme_policy own = policy_for(job->policy, scheme);

        if (own.secrets.count > 0 && is_wanted(job, scheme))
            status = sign_variant(job, &own);
    }
    unverified_release(&job->opened);
    return status;
}

static enum status rebuild(struct job *job, struct json_object *context, const char *url,
                           struct signed_request *out)
{
    enum status status, finished;

    job->original = field_get(context, "original");
    status = resign_body(job->policy, job->event, job->original, &job->body);
    if (status != ST_OK)
        return status;
    head_begin(&job->head, job->policy, context, url, out);
    head_set(&job->head, "content-type", job->body.content_type);
    status = sign_all(job);
    finished = head_finish(&job->head);
    return status == ST_OK ? finished : status;
}

enum status resign(const struct scheme_policy *policy, const struct stored_event *event,
                   const char *url, struct signed_request *out)
{
    struct job job = {.policy = policy, .event = event, .body.bytes = &out->body};
    const char *request = event->request == NULL ? "{}" : event->request;
    struct jsondoc *context = NULL;
    enum status status;

    buf_init(&out->body, INT_MAX);
    buf_init_secret(&out->headers, HEAD_MAX);
    buf_init_secret(&out->query, HEAD_MAX);
    status = policy->secrets.count == 0 ? ST_INTERNAL
                                        : jsondoc_new(request, strlen(request), NULL, &context);
    if (status == ST_OK && jsondoc_tree(context) == NULL)
        status = jsondoc_status(context) == ST_OK ? ST_JSON : ST_NOMEM;
    if (status == ST_OK)
        status = rebuild(&job, jsondoc_tree(context), url, out);
    jsondoc_free(context);
    return status;
}

void signed_request_release(struct signed_request *request)
{
    buf_wipe(&request->body);
    buf_wipe(&request->headers);
    buf_wipe(&request->query);
}
