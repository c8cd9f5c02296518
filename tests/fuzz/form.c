/* Forms: whatever comes, the fields as JSON are a text that json-c and jsonb read alike. */
#include "provider/event/form_body.h"

#include "common/jsontext.h"
#include "common/transcode.h"
#include "input.h"

#include <json-c/json_tokener.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct json_object *json;
    struct buf exact = {.cap = 1 << 24}, text, fixed, sorted;
    struct form form;

    if (form_body_parse(scheme_find("github"), "", (const char *)data, size, &form) == ST_OK) {
        text = BUF(1 << 24);
        fixed = BUF(1 << 24);
        sorted = BUF(1 << 24);
        if (form_body_json(&form, &exact) == NULL)
            buf_add(&text, exact.data, exact.len);
        else
            transcode_repair(exact.data, exact.len, &text);
        buf_release(&exact);
        form_sorted(&form, &sorted);
        MUST(!buf_failed(&text) && !buf_failed(&sorted));
        MUST(jsontext_check(text.data, text.len, &fixed) == ST_OK);
        json = json_tokener_parse(text.data);
        MUST(json_object_is_type(json, json_type_object));
        json_object_put(json);
        buf_release(&text);
        buf_release(&fixed);
        buf_release(&sorted);
    }
    form_release(&form);
    return 0;
}
