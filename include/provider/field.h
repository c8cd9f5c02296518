/* field.h: reads the fields of a JSON object without coercion. json-c silently clamps integers and
 * accepts "2000", true and 20.5 as integers; here a field of another type or out of range is
 * FIELD_BAD. Owns nothing: strings live as long as the object that they were read from. */
#ifndef HOOKONCE_FIELD_H
#define HOOKONCE_FIELD_H

#include "common/compiler.h"
#include "common/jsondoc.h"
#include "common/path.h"
#include <json-c/json_object.h>
#include <stdbool.h>
#include <stdint.h>

enum field {
    FIELD_OK,
    FIELD_NONE, /* absent or null */
    FIELD_BAD   /* of another type, or out of range */
};

/* Returns the value at a path such as "event.type" or "items.0.id", NULL when there is none. */
struct json_object *field_walk(struct json_object *object, const char *path);
/* The same for one step. */
struct json_object *field_step(struct json_object *value, const struct path_step *step);
/* Returns an object's member; NULL if it is absent or null, or if object is not an object. */
struct json_object *field_get(struct json_object *object, const char *name);
/* Returns whether a text can be a name: 1 to max bytes of UTF-8 without control characters. */
bool field_plain(const char *text, size_t len, size_t max) MUST_CHECK;
/* Reads a non-empty string of at most max bytes without control characters. */
enum field field_text(struct json_object *object, const char *name, size_t max,
                      const char **out) MUST_CHECK;
/* Reads a 64-bit integer. 20.0, "20", true and 2^63 are FIELD_BAD. So is INT64_MIN, because json-c
 * clamps smaller numbers to it. */
enum field field_int(struct json_object *object, const char *name, int64_t *out) MUST_CHECK;
enum field field_bool(struct json_object *object, const char *name, bool *out) MUST_CHECK;

/* The same for the value at a path in a document, without building a tree. Running out of memory
 * also yields FIELD_BAD, so check jsondoc_status before acting on it. */
enum field field_text_at(struct jsondoc *doc, const char *path, size_t max,
                         const char **out) MUST_CHECK;
enum field field_int_at(const struct jsondoc *doc, const char *path, int64_t *out) MUST_CHECK;
enum field field_bool_at(const struct jsondoc *doc, const char *path, bool *out) MUST_CHECK;
bool field_is_object_at(const struct jsondoc *doc, const char *path) MUST_CHECK;

#endif
