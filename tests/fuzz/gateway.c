/* The notifications of payment gateways: any body is read or rejected with a reason, and one that
 * is read has no repeated field and can be signed. */
#include "../../src/provider/verify/scheme_content.h"
#include "common/jsonscan.h"
#include "conf/preset.h"
#include "input.h"
#include "provider/reply.h"

#include <string.h>

static void check_signing(const struct scheme *scheme, struct scheme_content *content)
{
    const struct form *fields = content->notification.fields;

    for (size_t i = 1; i < fields->count; i++)
        MUST(!form_is_named(&fields->fields[i], fields->fields[0].name));
    MUST(content_secret(content, scheme, "YSBzZWNyZXQgb2YgMjQgYnl0ZXMuLi4u") == ST_OK);
    MUST((content->gateway_text.len > 0) == (scheme->gateway->write != NULL));
}

/* A field cannot break out of a reply in JSON. */
static void check_reply(const char *json)
{
    struct http_reply reply = {.text = "{\"a\":\"{body:statement}{body:order.description}\"}"};

    reply.body = BUF(65536);
    MUST(reply_fill(&(struct event){.text = json}, &reply) == ST_OK);
    MUST(jsonscan_check(reply.text, strlen(reply.text)) == ST_OK);
    buf_release(&reply.body);
}

static void check_gateway(const struct gateway *gateway, const struct buf *body)
{
    const struct scheme scheme = {
        .gateway = gateway, .form = gateway->form, .signed_text = GATEWAY_PART};
    const char *type = body->data[0] == '-' ? "multipart/form-data; boundary=b" : FORM_MEDIA_TYPE;
    struct unverified opened = {.body.json = NULL};
    char detail[SCHEME_DETAIL_MAX] = "";
    struct scheme_content content;

    content_init(&content, body->data, body->len);
    if (unverified_open(&scheme, gateway->form == FORM_NONE ? NULL : type, body->data, body->len,
                        &opened) == ST_OK) {
        if (content_open(&content, &scheme, &opened.body, body->data, detail) == ST_OK)
            check_signing(&scheme, &content);
        else
            MUST(detail[0] != '\0');
        check_reply(opened.body.json);
    }
    scheme_content_release(&content);
    unverified_release(&opened);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct buf body = BUF(size);

    buf_add(&body, data, size);
    for (size_t n = 0; size > 0 && preset_at(n) != NULL; n++) {
        const struct gateway *gateway = gateway_find(preset_at(n)->name);

        if (gateway != NULL)
            check_gateway(gateway, &body);
    }
    buf_release(&body);
    return 0;
}
