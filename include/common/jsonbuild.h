/* jsonbuild.h: writes JSON at the end of a buf, which holds a complete document after every call.
 * The buf remembers a failure, so the caller checks it once, at the end.
 * Each value is added to a parent: as the member name, or with name NULL as an array element.
 * Write in document order: an object or array is finished when its parent gets another value. */
#ifndef HOOKONCE_JSONBUILD_H
#define HOOKONCE_JSONBUILD_H

#include "common/buf.h"
#include "common/encode.h"
#include <stdint.h>

/* An object or array that values can be added to. */
struct jsonbuild {
    struct buf *out;
    int depth;       /* the number of closing brackets at the end of out, from its own on */
    uint64_t arrays; /* a bit for each of them that is square; the lowest is its own */
};

/* Reset out, which must be initialized, and start a document without a size limit there. */
struct jsonbuild jsonbuild_new_object(struct buf *out);
struct jsonbuild jsonbuild_new_array(struct buf *out);
/* Returns the parent for one value, without a name, that is appended to an initialized buf. */
struct jsonbuild jsonbuild_append(struct buf *out);
/* Returns whether nothing was added to a parent, and nothing has failed. */
bool jsonbuild_is_empty(struct jsonbuild parent) MUST_CHECK;

struct jsonbuild jsonbuild_object(struct jsonbuild parent, const char *name);
struct jsonbuild jsonbuild_array(struct jsonbuild parent, const char *name);
/* Adds a string from text in UTF-8. NULL becomes null. */
void jsonbuild_text(struct jsonbuild parent, const char *name, const char *text);
/* Adds a string from any bytes, as jsonquote writes it. */
void jsonbuild_bytes(struct jsonbuild parent, const char *name, const char *bytes, size_t len);
/* Adds a string from bytes in hex or base64. */
void jsonbuild_encoded(struct jsonbuild parent, const char *name, enum encoding encoding,
                       const void *bytes, size_t len);
void jsonbuild_number(struct jsonbuild parent, const char *name, int64_t number);
void jsonbuild_real(struct jsonbuild parent, const char *name, double number);
void jsonbuild_bool(struct jsonbuild parent, const char *name, bool value);
/* Adds a value that is valid JSON already, byte for byte. NULL becomes null. */
void jsonbuild_json(struct jsonbuild parent, const char *name, const char *json);
/* The same, without the white space between its tokens. */
void jsonbuild_compact(struct jsonbuild parent, const char *name, const char *json);
/* Adds all members of a valid JSON object, byte for byte. Its len bytes begin and end with its
 * braces. */
void jsonbuild_members(struct jsonbuild parent, const char *object, size_t len);
/* Removes what was added to parent since parent.out had len bytes. */
void jsonbuild_undo(struct jsonbuild parent, size_t len);

/* Add a value that the caller appends to parent.out between the two calls. With name NULL in an
 * object, the caller appends the name and a colon first. jsonbuild_begin returns parent.out. */
struct buf *jsonbuild_begin(struct jsonbuild parent, const char *name);
void jsonbuild_end(struct jsonbuild parent);

/* Appends len bytes as a string that jsonb accepts: NUL and invalid UTF-8 become U+FFFD. The keys
 * of some events are digests of this spelling, so it must not change. */
void jsonquote(const char *bytes, size_t len, struct buf *out);

#endif
