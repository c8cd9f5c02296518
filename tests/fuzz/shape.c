/* What a section of the configuration can describe: tokens, signatures within a body, lists,
 * questions before the first event. Any request is answered with a reason; what is signed holds,
 * and each of its elements is an event. */
#include "input.h"
#include "provider/challenge.h"
#include "provider/event_list.h"

#include <stdlib.h>
#include <string.h>

enum { NOW = 1767225600, SHAPES = 9 };

/* Fills in one of the shapes over what provider hmac has. */
static void describe(size_t shape, struct scheme *s)
{
    *s = *scheme_find("hmac");
    s->signature = "header:X-Sign";
    s->id[0].where = "body:id + digest";
    s->id[1].where = "digest";
    s->type[0].where = "body:0.type";
    s->type[1].where = "is:a";
    s->each = shape == 0 ? "body" : shape == 1 ? "body:data.events" : NULL;
    s->encoding = ENCODE_BASE64;
    if (shape == 2 || shape == 3)
        s->signed_text = SIGNED_NONE;
    if (shape == 3 || shape == 4)
        s->signature = "body:sign.mark";
    if (shape == 4) {
        s->timestamp = "body:sign.time";
        s->signed_text = "{time}{body:items.0.id}:{body:amount}{header:X-Nonce}{query:data.id}";
    }
    s->form_field = shape == 5 ? "data" : NULL;
    s->challenge = shape == 6 ? "header:X-Ask" : shape == 7 ? "body:ask" : "query:hub.challenge";
    s->challenge_response = shape == 7   ? "{\"a\":\"{challenge}\",\"b\":\"{hmac}\"}"
                            : shape == 8 ? "<{challenge}>"
                                         : NULL;
    s->algorithm = shape == 8 ? ALGORITHM_ECDSA : ALGORITHM_HMAC;
}

/* An answer is one line for each header, and no page. */
static void ask(const struct scheme_policy *policy, struct input *in, struct jsondoc *json)
{
    struct http_reply reply = {.outcome = "ignored"};
    struct buf whole = BUF(131072);

    reply.body = BUF(65536);
    reply.status = challenge_response(policy, &in->request, json, &reply);
    MUST(reply.status != ST_INTERNAL && reply.status != ST_NOMEM);
    http_format(&reply, &whole);
    MUST(!buf_failed(&whole) && strstr(whole.data, "text/xml") == NULL);
    MUST(reply.header == NULL || strcspn(reply.header, "\r\n") + 2 == strlen(reply.header));
    buf_release(&reply.body);
    buf_release(&whole);
}

static void read_elements(const struct verified *verified, const struct event *whole)
{
    struct event_list list;
    struct event event;

    event_list_begin(verified, whole, &list);
    for (int i = 0; list.next != NULL; i++) {
        enum status status = event_list_next(&list, &event);

        MUST(status == ST_OK && i < 1000000 && event.id[0] != '\0');
        MUST(event.unreadable != NULL ||
             json_object_is_type(jsondoc_tree(event.doc), json_type_object));
        event_release(&event);
    }
}

static void verify(const struct scheme_policy *policy, struct input *in, bool is_signed)
{
    struct buf body = {.data = in->body, .len = in->len, .room = in->len + 1, .cap = in->len};
    struct verified *verified = NULL;
    struct scheme_facts facts;
    struct event event;
    enum status status = scheme_verify(policy, &in->request, &body, NOW, &facts, &verified);

    MUST((verified != NULL) == (status == ST_OK) && status != ST_INTERNAL && status != ST_NOMEM);
    MUST(!is_signed || status == ST_OK);
    if (verified == NULL)
        return;
    status = event_parse(verified, &event);
    if (challenge_signed(policy->scheme, verified_request(verified), event.doc, event.type))
        ask(policy, in, event.doc);
    else if (status == ST_OK && policy->scheme->each != NULL)
        read_elements(verified, &event);
    event_release(&event);
    verified_free(verified);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const char key[] =
        "MFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAE83T4O/n84iotIvIW4mdBgQ/7dAfSmpqIM8kF9mN1flpVKS3GR"
        "qe62gw+2fNNRaINXvVpiglSI8eNEc6wEA3F+g==";
    struct scheme scheme;
    struct scheme_policy policy = {.scheme = &scheme, .tolerance = 300, .verify_token = "word"};
    struct input in;

    describe(size == 0 ? 0 : data[0] % SHAPES, &scheme);
    MUST(scheme_secret(&policy, scheme.algorithm == ALGORITHM_HMAC ? "secret" : key) == NULL);
    input_open(&in, size == 0 ? data : data + 1, size == 0 ? 0 : size - 1);
    if (challenge_requested(&scheme, &in.request))
        ask(&policy, &in, NULL);
    verify(&policy, &in, false);
    if (scheme_can_sign(&policy) && input_sign(&in, &policy, NOW))
        verify(&policy, &in, true);
    secrets_release(&policy.secrets);
    input_close(&in);
    return 0;
}
