/* jsondoc.h: a validated JSON text that is parsed on demand. Owns an index of the outer members
 * (jsonscan.h), the strings that were read, and the tree if one was asked for. The text must end
 * with a NUL and outlive the document. As with a buf, a lack of memory is remembered: read, then
 * check jsondoc_status once. A NULL document has no values. */
#ifndef HOOKONCE_JSONDOC_H
#define HOOKONCE_JSONDOC_H

#include "common/buf.h"
#include "common/compiler.h"
#include "common/status.h"
#include <json-c/json_object.h>

struct jsondoc;

/* fixed: as in jsontext_check; if it is filled, the document reads it instead of text. ST_JSON,
 * ST_JSON_DEPTH, ST_NOMEM, with *doc NULL. */
enum status jsondoc_new(const char *text, size_t len, struct buf *fixed, struct jsondoc **doc);
void jsondoc_free(struct jsondoc *doc);
SCOPED_POINTER(jsondoc, jsondoc_free);

/* Returns what jsonpath_find does, without reading the text again for outer members. */
const char *jsondoc_find(const struct jsondoc *doc, const char *path) MUST_CHECK;
/* Returns the decoded content of a string in the text; NULL without memory. */
const char *jsondoc_string(struct jsondoc *doc, const char *value, size_t *len) MUST_CHECK;
/* Returns the number of values in the text, as jsonscan.h counts them. */
size_t jsondoc_values(const struct jsondoc *doc) MUST_CHECK;
/* Returns the whole text as a tree, which is slow to build; NULL without memory. */
struct json_object *jsondoc_tree(struct jsondoc *doc) MUST_CHECK;
/* ST_NOMEM if a string or the tree could not be returned. */
enum status jsondoc_status(const struct jsondoc *doc);

#endif
