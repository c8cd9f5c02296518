/* Paths: a line with a path, then a JSON text. The steps spell the path again, and every reader
 * finds the same value. */
#include "common/path.h"

#include "common/jsondoc.h"
#include "common/jsonpath.h"
#include "common/jsonscan.h"
#include "input.h"

#include <stdlib.h>
#include <string.h>

static void check_steps(const char *path)
{
    struct path_step step;
    struct buf again = BUF(2 * PATH_LEN_MAX);

    for (const char *rest = path; rest != NULL;) {
        rest = path_step(rest, &step);
        MUST(step.len == strlen(step.name));
        for (const char *c = step.name; *c != '\0'; c++)
            buf_format(&again, "%s%c", *c == '.' ? "\\" : "", *c);
        buf_text(&again, rest == NULL ? "" : ".");
    }
    MUST(!buf_failed(&again) && strcmp(again.data, path) == 0);
    buf_release(&again);
}

static void check_values(const char *path, const char *json, const struct jsondoc *doc)
{
    const char *found = jsonpath_find(json, path), *sole = jsonpath_sole(json, path);
    struct buf rest;

    MUST(jsondoc_find(doc, path) == found);
    MUST(found == NULL || sole == found);
    rest = BUF(1 << 24);
    jsonpath_compact(json, &rest);
    jsonpath_remove(&rest, path, false);
    MUST(!buf_failed(&rest) && jsonscan_check(rest.data, rest.len) == ST_OK);
    buf_release(&rest);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const uint8_t *end = size == 0 ? NULL : memchr(data, '\n', size);
    const size_t len = end == NULL ? 0 : (size_t)(end - data);
    struct jsondoc *doc = NULL;
    char *text;

    if (path_check((const char *)data, len) != NULL)
        return 0;
    text = calloc(1, size + 1);
    MUST(text != NULL);
    memcpy(text, data, size);
    text[len] = '\0';
    check_steps(text);
    if (jsondoc_new(text + len + 1, size - len - 1, NULL, &doc) == ST_OK)
        check_values(text, text + len + 1, doc);
    jsondoc_free(doc);
    free(text);
    return 0;
}
