/* form_body.h: parses a request body as a form, URL-encoded or multipart, and converts it to UTF-8.
 * The character set is the first one declared by: the part, Content-Type, a field named _charset_
 * or charset. The default is UTF-8. The conversion functions return NULL, or a static message that
 * says why some bytes were appended unconverted. */
#ifndef HOOKONCE_FORM_BODY_H
#define HOOKONCE_FORM_BODY_H

#include "common/compiler.h"
#include "provider/form.h"
#include "provider/scheme.h"

/* Returns whether a Content-Type, which may be NULL, is multipart/form-data. */
bool multipart_is(const char *content_type) MUST_CHECK;
/* Returns whether a multipart body has its closing delimiter. */
bool multipart_is_closed(const char *content_type, const char *body, size_t len) MUST_CHECK;

/* Returns the character set that a Content-Type declares, if any; NULL: not supported. */
const char *form_body_charset(const char *content_type, const char *otherwise) MUST_CHECK;

/* Parses a body, which must outlive the form; form_release must follow in any case. ST_FORM,
 * ST_NOMEM. */
enum status form_body_parse(const struct scheme *scheme, const char *content_type, const char *body,
                            size_t len, struct form *form);
/* Returns the field that holds the event in JSON, NULL if there is none. */
const struct form_field *form_body_event(const struct form *form, const struct scheme *scheme);

/* Appends a field's value. */
const char *form_body_value(const struct form *form, const struct form_field *field,
                            struct buf *out) MUST_CHECK;
/* Appends all fields as a JSON object; a repeated name has an array. A file is an object with
 * filename, content_type, size and sha256. */
const char *form_body_json(const struct form *form, struct buf *out);

#endif
