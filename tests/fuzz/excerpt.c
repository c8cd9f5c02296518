/* Excerpts: whatever a response holds, its excerpt is one printable line without the secret. */
#include "http/excerpt.h"

#include "common/jsontext.h"
#include "input.h"

#include <stdio.h>
#include <string.h>

#define SECRET "s3cret/T0ken"

static void check(const char *text)
{
    size_t len = strlen(text);

    MUST(len < EXCERPT_MAX && strstr(text, SECRET) == NULL);
    for (size_t at = 0, step; at < len; at += step) {
        step = jsontext_utf8(text + at, len - at);
        MUST(step > 0 && (unsigned char)text[at] >= ' ' && text[at] != 0x7f);
    }
}

static void quote(const struct web_response *response, const struct redactor *secrets)
{
    char text[EXCERPT_MAX];

    excerpt(response, secrets, text);
    check(text);
    excerpt_message(response, secrets, text);
    check(text);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct web_response response = {.code = 500, .whole = size % 2 == 0};
    struct redactor secrets;

    redactor_init(&secrets);
    redactor_add(&secrets, SECRET);
    response.body = BUF(EXCERPT_BODY_MAX);
    buf_add(&response.body, data, size);
    quote(&response, &secrets);

    /* The same bytes as a redirect's target, and as what the secrets are taken from. */
    response.code = 302;
    snprintf(response.location, sizeof(response.location), "%s",
             response.body.len > 0 ? response.body.data : "");
    redactor_add(&secrets, response.location);
    redactor_add_url(&secrets, response.location, true);
    redactor_add_headers(&secrets, response.location);
    quote(&response, &secrets);
    buf_release(&response.body);
    redactor_release(&secrets);
    return 0;
}
