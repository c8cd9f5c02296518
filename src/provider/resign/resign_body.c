#include "resign_body.h"

#include "common/jsonquote.h"
#include "common/jsonscan.h"
#include "common/jsontext.h"
#include "provider/event/form_body.h"
#include "provider/event/place.h"
#include "provider/protocol.h"
#include "provider/scheme_sign.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#define URLENCODED "application/x-www-form-urlencoded"

enum { MASK_LEN = sizeof(MASK_TEXT) - 1 };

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
    struct path_step step;
    size_t depth = 0;

    while (path != NULL && depth < sizeof(closing)) {
        path = path_step(path, &step);
        closing[depth] = step.kind == PATH_INDEX && step.index == 0 ? ']' : '}';
        buf_text(out, closing[depth] == ']' ? "[" : "{");
        if (closing[depth++] == '}') {
            jsonquote(step.name, step.len, out);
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
    } else if (before == NULL && scheme->protocol == PROTOCOL_CLOUDEVENTS) {
        jsonpath_compact(event->payload, out); /* raw may be only the data of a binary event */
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

    if (json && type != NULL && format_of(scheme, type) != PAYLOAD_JSON &&
        (scheme->each != NULL || jsonscan_check(text, body->bytes->len) == ST_OK)) {
        type = scheme->form_field != NULL ? URLENCODED : NULL;
        if (type != NULL)
            put_in_field(scheme->form_field, body->bytes);
    }
    if (type == NULL && !json && strcmp(scheme->signature, SCHEME_WHOLE_BODY) == 0)
        type = "text/plain";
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

const char *resign_form_type(const struct resign_body *body)
{
    return body->format == PAYLOAD_JSON || body->format == PAYLOAD_DATA ? NULL : body->content_type;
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

enum status resign_body(const struct scheme_policy *policy, const struct stored_event *event,
                        const char *type, struct json_object *original, struct resign_body *body)
{
    const struct scheme *scheme = policy->scheme;

    buf_text(body->bytes, ""); /* a form may be empty */
    add_wrapped(scheme, event, original, body->bytes);
    if (!buf_failed(body->bytes) && scheme->protocol == PROTOCOL_MOLLIE) {
        reduce_to_id(body->bytes);
        type = URLENCODED;
    }
    if (!buf_failed(body->bytes) && scheme->protocol == PROTOCOL_CLOUDEVENTS &&
        (type == NULL || field_get(original, "before") == NULL))
        type = cloudevents_media_type(body->bytes->data);
    if (!buf_failed(body->bytes))
        choose_type(scheme, type, body);
    if (!buf_failed(body->bytes) && scheme_sends_secret(scheme) &&
        place_of(scheme->signature, "body:") != NULL)
        return restore_secret(policy, body);
    return buf_status(body->bytes, ST_TOO_LARGE);
}

enum status resign_binary_event(const struct stored_event *event, const char *type,
                                struct resign_body *body)
{
    buf_add(body->bytes, event->raw, event->raw_len);
    snprintf(body->content_type, sizeof(body->content_type), "%s", type == NULL ? "" : type);
    body->format = PAYLOAD_DATA;
    return buf_status(body->bytes, ST_TOO_LARGE);
}

void resign_body_splice(struct resign_body *body, const char *at, size_t len, const char *text)
{
    struct buf *bytes = body->bytes, changed;
    size_t before = (size_t)(at - bytes->data);

    buf_init_secret(&changed, bytes->cap);
    buf_add(&changed, bytes->data, before);
    buf_text(&changed, text);
    buf_add(&changed, at + len, bytes->len - before - len);
    replace(bytes, &changed);
}
