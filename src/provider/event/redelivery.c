#include "provider/redelivery.h"

#include "common/jsonpath.h"
#include "place.h"
#include "provider/gateway.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

/* An event's compact JSON, from which members are being removed. */
struct content {
    struct buf *json;
    bool plain_only; /* as in redelivery_content_of */
    bool has_other;  /* a path was not plain */
};

static void remove_path(const char *path, struct content *c)
{
    c->has_other |= !path_is_plain(path);
    jsonpath_remove(c->json, path, c->plain_only);
}

/* Removes the members in retry_changes from an event. */
static void remove_retry_changes(const struct scheme *scheme, struct content *c)
{
    char path[SCHEME_PLACE_MAX];

    for (const char *at = scheme->retry_changes; at != NULL && *at != '\0';
         at += strspn(at, " \t")) {
        size_t len = strcspn(at, " \t");

        snprintf(path, sizeof(path), "%.*s", (int)len, at);
        remove_path(path, c);
        at += len;
    }
}

/* Returns whether a signed member is a one-time token, like Mailgun's, which changes with every
 * attempt. Other signed members, like Adyen's amount, distinguish events and must stay. */
static bool is_token(const struct scheme *scheme, const char *path)
{
    struct path_step last;

    path_last(path, &last);
    return strcasecmp(last.name, "nonce") == 0 ||
           (strcasecmp(last.name, "token") == 0 && scheme_signs(scheme, "{time}"));
}

/* Writes the path of the next one-time token in the signed text. Returns where to continue, NULL if
 * there is none. */
static const char *next_token(const struct scheme *scheme, const char *at,
                              char path[SCHEME_PLACE_MAX])
{
    while ((at = strstr(at, "{body:")) != NULL) {
        at += strlen("{body:");
        snprintf(path, SCHEME_PLACE_MAX, "%.*s", (int)strcspn(at, "}"), at);
        if (is_token(scheme, path))
            break;
    }
    return at;
}

/* Removes the signature, its time and its one-time token from a whole body. */
static void remove_signature(const struct scheme *scheme, struct content *c)
{
    char path[SCHEME_PLACE_MAX];

    remove_path(place_of(scheme->signature, "body:"), c);
    remove_path(place_of(scheme->timestamp, "body:"), c);
    for (const char *at = scheme->signed_text; (at = next_token(scheme, at, path)) != NULL;)
        remove_path(path, c);
}

/* Removes the fields of a gateway's notification that its content id does not cover. */
static void remove_unsigned(const struct gateway *gateway, struct buf *json)
{
    struct buf kept = {};

    if (gateway == NULL || gateway->write_content == NULL || buf_failed(json) ||
        place_of(json->data, "{") == NULL)
        return;
    gateway->write_content(json->data, jsonbuild_new_object(&kept));
    buf_release(json);
    *json = kept;
}

static void add_path(const char *path, size_t len, struct jsonbuild changes)
{
    if (len > 0)
        jsonbuild_bytes(changes, NULL, path, len);
}

static void add_paths(const char *paths, struct jsonbuild changes)
{
    while (paths != NULL && *paths != '\0') {
        size_t len = strcspn(paths, " \t");

        add_path(paths, len, changes);
        paths += len + (paths[len] != '\0');
    }
}

/* Adds a place if it is in the body. An element of a list is stored alone, so a place in an
 * element, "body:items.0.signature", loses the path to the element. */
static void add_body_place(const struct scheme *scheme, const char *where, struct jsonbuild changes)
{
    const char *path = where == NULL ? NULL : place_of(where, "body:");
    const char *rest = path == NULL || scheme->each == NULL ? NULL : place_of(where, scheme->each);

    if (rest != NULL && rest[0] != '\0' && strncmp(rest + 1, "0.", 2) == 0)
        path = rest + 3;
    if (path != NULL)
        add_path(path, strlen(path), changes);
}

/* Adds the nonce that is signed with a timestamp in the body: "{time}{body:signature.token}". */
static void add_nonce(const struct scheme *scheme, struct jsonbuild changes)
{
    char path[SCHEME_PLACE_MAX];

    if (place_of(scheme->timestamp, "body:") == NULL)
        return;
    for (const char *at = scheme->signed_text; (at = next_token(scheme, at, path)) != NULL;)
        add_path(path, strlen(path), changes);
}

void redelivery_rules(const struct scheme *scheme, bool ambiguous_key, struct jsonbuild rules)
{
    struct jsonbuild changes;

    jsonbuild_bool(rules, "unique_id", scheme->unique_id);
    if (ambiguous_key)
        jsonbuild_bool(rules, "ambiguous_key", true);
    if (scheme->recipient != NULL)
        jsonbuild_text(rules, "recipient", place_of(scheme->recipient, "body:"));
    changes = jsonbuild_array(rules, "retry_changes");
    add_paths(scheme->retry_changes, changes);
    if (!scheme_token_is_event(scheme))
        add_body_place(scheme, scheme->signature, changes);
    add_body_place(scheme, scheme->timestamp, changes);
    add_nonce(scheme, changes);
}

bool redelivery_content_of(const struct scheme *scheme, const char *json, bool is_element,
                           bool plain_only, struct buf *out)
{
    struct content c = {.json = out, .plain_only = plain_only};

    jsonpath_compact(json, out);
    remove_unsigned(scheme->gateway, out);
    remove_retry_changes(scheme, &c);
    if (!is_element && !scheme_token_is_event(scheme)) /* claims do not contain their token */
        remove_signature(scheme, &c);
    return c.has_other;
}

void redelivery_content(const struct scheme *scheme, const char *json, struct buf *out)
{
    redelivery_content_of(scheme, json, scheme->each != NULL, false, out);
}

bool redelivery_has_token(const struct scheme *scheme)
{
    char path[SCHEME_PLACE_MAX];

    return next_token(scheme, scheme->signed_text, path) != NULL;
}
