/* Bodies as JSON, forms and multipart, in any character set: what is verified and parses becomes
 * events with a name and with JSON that jsonb can hold, and the secret is not among them. The first
 * byte chooses where the secret is sent, and whether there is a list. */
#include "common/jsontext.h"
#include "input.h"
#include "provider/event_list.h"
#include "provider/field.h"

#include <string.h>

#define BODY_SECRET "made-up/secret-0123456789"

static void check_event(const struct event *event)
{
    const char *token = json_object_get_string(field_get(jsondoc_tree(event->doc), "token"));
    struct buf fixed = {.cap = event->len};

    MUST(field_plain(event->id, strlen(event->id), EVENT_NAME_MAX));
    MUST(field_plain(event->type, strlen(event->type), EVENT_NAME_MAX));
    MUST(jsontext_check(event->text, event->len, &fixed) == ST_OK && fixed.len == 0);
    MUST(json_object_is_type(jsondoc_tree(event->doc), json_type_object) ||
         json_object_is_type(jsondoc_tree(event->doc), json_type_array));
    MUST(token == NULL || strcmp(token, BODY_SECRET) != 0);
    MUST(event->raw == NULL || strstr(event->raw, "token=" BODY_SECRET "&") != event->raw);
}

static void check_events(const struct verified *verified)
{
    struct event_list list = {.next = NULL};
    struct event whole, element;
    enum status status = event_parse(verified, &whole);

    MUST(status == ST_OK || verified_token(verified, 0) == NULL); /* else it was parsed before */
    MUST(status == ST_OK || verified_scheme(verified)->id[1].where == NULL ||
         strncmp(verified_body(verified), "hookonce:", strlen("hookonce:")) == 0);
    MUST(status == ST_OK || status == ST_JSON || status == ST_JSON_DEPTH || status == ST_FORM);
    if (status == ST_OK && verified_scheme(verified)->each == NULL)
        check_event(&whole);
    else if (status == ST_OK)
        event_list_begin(verified, &whole, &list);
    while (list.next != NULL) {
        MUST(event_list_next(&list, &element) == ST_OK);
        check_event(&element);
        event_release(&element);
    }
    event_release(&whole);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct scheme scheme = *scheme_find("hmac");
    struct scheme_policy policy = {.scheme = &scheme};
    struct verified *verified;
    struct scheme_facts facts;
    struct input in;
    struct buf body = {};

    if (size == 0)
        return 0;
    scheme.signed_text = SIGNED_NONE;
    scheme.encoding = ENCODE_TEXT;
    scheme.signature = data[0] & 1 ? "body:token" : "header:X-Token";
    if (data[0] & 8) /* each element has the secret */
        scheme.signature = "body:a.0.token";
    scheme.each = data[0] & 2 ? "body:a" : NULL;
    scheme.id[0].where = "body:id";
    scheme.type[0].where = "body:type";
    if (data[0] & 4) { /* any body is an event */
        scheme.id[1].where = "content";
        scheme.type[1].where = "is:any";
    }
    scheme.retry_changes = "b a.1.b";
    MUST(scheme_secret(&policy, BODY_SECRET) == NULL);
    input_open(&in, data + 1, size - 1);
    if (scheme_can_sign(&policy))
        input_sign(&in, &policy, 0);
    body = (struct buf){.data = in.body, .len = in.len};
    if (scheme_verify(&policy, &in.request, &body, 0, &facts, &verified) == ST_OK)
        check_events(verified);
    verified_free(verified);
    secrets_release(&policy.secrets);
    input_close(&in);
    return 0;
}
