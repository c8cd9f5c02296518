/* Reading JSON in place agrees with json-c: on what is valid, and on the value at a path. */
#include "common/jsonpath.h"
#include "common/jsonscan.h"
#include "common/jsontext.h"
#include "input.h"
#include "provider/field.h"

#include <json-c/json_tokener.h>
#include <string.h>

/* Returns whether json-c accepts all of a text. */
static bool parse_tree(const char *text, struct json_object **tree)
{
    struct json_tokener *tokener = json_tokener_new_ex(JSONSCAN_DEPTH_MAX);
    bool valid;

    *tree = json_tokener_parse_ex(tokener, text, -1);
    valid = json_tokener_get_error(tokener) == json_tokener_success &&
            *jsontext_begin(text + json_tokener_get_parse_end(tokener)) == '\0';
    json_tokener_free(tokener);
    return valid;
}

static void compare_path(const char *text, struct json_object *tree, const char *path)
{
    const char *value = jsonpath_find(text, path);
    struct json_object *want = field_walk(tree, path);
    struct buf string = {.cap = 1 << 24}, compact = {.cap = 1 << 24};

    MUST((value == NULL) == (want == NULL));
    MUST((value != NULL && *value == '"') == json_object_is_type(want, json_type_string));
    if (value != NULL && *value == '"') {
        jsonpath_string(value, &string);
        /* json-c 0.16 takes U+1D800 and the like for half a surrogate pair, and replaces them */
        MUST(strcmp(string.data, json_object_get_string(want)) == 0 ||
             strstr(json_object_get_string(want), JSONTEXT_REPLACEMENT) != NULL);
    }
    jsonpath_compact(text, &compact);
    jsonpath_remove(&compact, path, false);
    MUST(jsonscan_check(compact.data, compact.len) == ST_OK);
    buf_release(&string);
    buf_release(&compact);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const char *const paths[] = {"id", "a", "a.b", "a.1.b", "0", "1.id", "\xc3\xa9", ""};
    struct buf text = {.cap = size}, fixed = {.cap = size};
    struct json_object *tree = NULL;
    struct jsondoc *doc = NULL;

    buf_add(&text, data, size);
    if (jsontext_check(text.data, size, &fixed) == ST_OK) {
        const char *checked = fixed.len > 0 ? fixed.data : text.data;
        bool valid = parse_tree(checked, &tree);

        MUST(valid == (jsonscan_check(checked, size) == ST_OK));
        MUST(valid == (jsondoc_new(text.data, size, NULL, &doc) == ST_OK));
        for (size_t i = 0; valid && i < ARRAY_LEN(paths); i++) {
            compare_path(checked, tree, paths[i]);
            MUST(jsondoc_find(doc, paths[i]) == jsonpath_find(text.data, paths[i]));
        }
    } else {
        MUST(jsonscan_check(text.data, size) == ST_JSON);
    }
    jsondoc_free(doc);
    json_object_put(tree);
    buf_release(&text);
    buf_release(&fixed);
    return 0;
}
