/* jsonpath.h: reads JSON in place, without a tree, and with the same results as json-c and jsonb:
 * member names may contain escapes, and the last of repeated members counts. Texts are valid
 * (jsonscan.h). A value is a pointer to its first byte; jsontext_skip finds its end. Owns nothing.
 */
#ifndef HOOKONCE_JSONPATH_H
#define HOOKONCE_JSONPATH_H

#include "common/buf.h"
#include "common/compiler.h"
#include "common/status.h"

/* Returns the value at a path (path.h) that passes each array by a PATH_INDEX, such as
 * "items.0.id"; NULL if it is missing or null. A NULL path names the whole text. */
const char *jsonpath_find(const char *text, const char *path) MUST_CHECK;
/* The same for any path. One that selects several values has a value only if they are all equal. */
const char *jsonpath_sole(const char *text, const char *path) MUST_CHECK;
/* Returns the first element of an array, NULL if it is empty. */
const char *jsonpath_first(const char *array) MUST_CHECK;
/* Returns the element after an element, NULL after the last. */
const char *jsonpath_next(const char *element) MUST_CHECK;
/* The same, given the end of an element. */
const char *jsonpath_after(const char *end) MUST_CHECK;

/* Appends the decoded content of a string. */
void jsonpath_string(const char *string, struct buf *out);
/* Appends a text without the white space between its tokens. */
void jsonpath_compact(const char *text, struct buf *out);
/* Sets out, which is initialized, to a text in which one value is replaced by other JSON. All other
 * bytes stay as they are. text may be the content of out. */
void jsonpath_replace(const char *text, const char *value, const char *json, struct buf *out);
/* Removes the members at a path (NULL: none) from a compact text, and the members on the way that
 * are then {}. A name applies to every object in an array. plain: read the path as the keys that
 * 1.1.0 stored require: a PATH_SIGNED step is a name, and a name with a full stop matches nothing.
 */
void jsonpath_remove(struct buf *text, const char *path, bool plain);

#endif
