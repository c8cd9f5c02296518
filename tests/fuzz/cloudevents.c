/* CloudEvents in every mode: a binary event is always accepted, whatever its attributes and data,
 * and becomes valid JSON with a usable key. */
#include "common/jsonscan.h"
#include "input.h"
#include "provider/event.h"
#include "provider/field.h"

#include <string.h>

static char *variables[INPUT_VARS + 1];

static char *const *list_variables(void *io)
{
    (void)io;
    return variables;
}

/* Writes the variables as NAME=VALUE, as a web server passes them. */
static void set_variables(struct input *in, struct buf lines[INPUT_VARS])
{
    for (int i = 0; i < in->count; i++) {
        lines[i] = BUF(SIZE_MAX - 1);
        buf_format(&lines[i], "%s=%s", in->names[i], in->values[i]);
        variables[i] = lines[i].data;
    }
    variables[in->count] = NULL;
    in->request.variables = list_variables;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct scheme scheme = {.signature = "header:Authorization",
                                         .prefix = "",
                                         .signed_text = "",
                                         .key = KEY_TEXT,
                                         .protocol = PROTOCOL_CLOUDEVENTS,
                                         .id = {{.where = "body:source + body:id"}},
                                         .type = {{.where = "body:type"}}};
    const struct scheme_policy policy = {.scheme = &scheme};
    struct buf lines[INPUT_VARS], body;
    struct verified *verified = NULL;
    struct event event;
    struct input in;

    input_open(&in, data, size);
    set_variables(&in, lines);
    body = (struct buf){.data = in.body, .len = in.len, .room = in.len + 1, .cap = in.len};
    MUST(scheme_trust(&policy, &in.request, &body, &verified) == ST_OK);
    if (event_parse(verified, &event) == ST_OK) {
        MUST(jsonscan_check(event.text, event.len) == ST_OK);
        MUST(field_plain(event.id, strlen(event.id), EVENT_NAME_MAX));
    } else {
        MUST(event.payload.format != PAYLOAD_DATA);
    }
    event_release(&event);
    verified_free(verified);
    for (int i = 0; i < in.count; i++)
        buf_release(&lines[i]);
    input_close(&in);
    return 0;
}
