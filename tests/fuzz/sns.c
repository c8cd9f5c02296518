/* SNS's parsers: an ARN leads only to an SNS host, and a message's topic is the one that is signed.
 */
#include "../../src/provider/event/place.h"
#include "../../src/provider/protocols/sns_message.h"
#include "common/jsonscan.h"
#include "common/jsontext.h"
#include "input.h"

#include <string.h>

static void check_host(const struct buf *arn)
{
    char host[SNS_HOST_MAX];
    const char *region;

    if (!sns_topic_host(arn->data, arn->len, host))
        return;
    region = place_of(host, "https://sns.");
    MUST(region != NULL && place_of(strpbrk(region, "./:@?#\\"), ".amazonaws.") != NULL);
}

/* Returns the n-th line from the end of a text that ends with a newline. */
static const char *line_from_end(const struct buf *text, int n)
{
    size_t at = text->len - 1;

    while (at > 0 && (text->data[at - 1] != '\n' || --n > 0))
        at--;
    return text->data + at;
}

static void check_message(const char *json)
{
    struct sns_message m;
    struct buf type = BUF(256);

    if (sns_message_read(json, &m) == ST_OK && strstr(m.topic.data, JSONTEXT_REPLACEMENT) == NULL)
        MUST(place_of(place_of(line_from_end(&m.signed_text, 3), m.topic.data), "\nType\n") !=
             NULL);
    sns_message_release(&m);
    (void)!place_read("embedded:Message.eventType", NULL, &(struct place_body){.json = json},
                      NUMBERS_NONE, &type);
    buf_release(&type);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct buf text = BUF(size);

    if (size == 0)
        return 0;
    buf_add(&text, data, size);
    check_host(&text);
    if (jsonscan_check(text.data, size) == ST_OK)
        check_message(text.data);
    buf_release(&text);
    return 0;
}
