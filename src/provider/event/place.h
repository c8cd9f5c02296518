/* place.h: reads the value at a place, which is a location in a request: "header:NAME",
 * "query:NAME", "path" (the last segment of the URL's path) or "body:PATH" (path.h). Built-in
 * schemes also use "embedded:MEMBER.PATH", for JSON inside a string. Nothing here checks that a
 * place is covered by the signature. */
#ifndef HOOKONCE_PLACE_H
#define HOOKONCE_PLACE_H

#include "common/buf.h"
#include "common/compiler.h"
#include "http/http.h"
#include "provider/field.h"
#include "provider/form.h"
#include "provider/scheme.h"

/* Where "body:" places are looked up: json or form, or neither if the body was not read. */
struct place_body {
    const char *json;          /* valid (jsonscan.h) */
    const struct form *form;   /* its values are taken as sent, without conversion */
    const struct jsondoc *doc; /* optional: reads json faster */
    bool any_path;             /* follow paths as jsonpath_sole does */
};

/* Which JSON numbers count as text. */
enum place_numbers {
    NUMBERS_NONE,
    NUMBERS_EXACT,  /* all, as they are written */
    NUMBERS_CLAMPED /* integers, limited to 64 bits as by json-c */
};

/* Appends the text at a place. body may be NULL. FIELD_NONE: there is no value. FIELD_BAD: the
 * value is not text. */
enum field place_read(const char *where, const struct http_request *request,
                      const struct place_body *body, enum place_numbers numbers,
                      struct buf *out) MUST_CHECK;

/* Returns the bytes that the value at a place "body:PATH" occupies in the text that was parsed:
 * still escaped, and without a string's quotes. at is NULL if there is no value. */
struct form_text place_locate(const char *where, const struct place_body *body) MUST_CHECK;

/* Returns the JSON value at a path, as jsonpath_find does unless body->any_path. */
const char *place_find(const struct place_body *body, const char *path) MUST_CHECK;

/* Returns what follows the prefix kind, such as the NAME of "header:NAME". NULL if where is NULL or
 * has another prefix. */
const char *place_of(const char *where, const char *kind) MUST_CHECK;

/* A body that contains its own signature, timestamp or signed fields must be opened before it is
 * verified. Anybody can send one, so opening it builds no JSON tree and keeps at most one copy. The
 * body must outlive the struct. Releasing a zeroed struct is legal. */
struct unverified {
    struct place_body body;
    struct form form;
    struct buf json; /* from a field of the form */
};

/* Opens a body into a zeroed struct; unverified_release must follow in any case. form_type: the
 * Content-Type of a form, else NULL. ST_JSON, ST_JSON_DEPTH, ST_JSON_OBJECT, ST_FORM, ST_NOMEM. */
enum status unverified_open(const struct scheme *scheme, const char *form_type, const char *body,
                            size_t len, struct unverified *u);
void unverified_release(struct unverified *u);

#endif
