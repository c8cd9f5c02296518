/* form.h: the fields of an HTML form (application/x-www-form-urlencoded). They are decoded as
 * browsers and PHP do: + is a space, %XX is a byte, and a % without two hex digits stays a %. A
 * form owns its fields; releasing a zeroed struct is legal. */
#ifndef HOOKONCE_FORM_H
#define HOOKONCE_FORM_H

#include "common/buf.h"
#include "common/compiler.h"
#include "common/status.h"
#include <stddef.h>

#define FORM_MEDIA_TYPE "application/x-www-form-urlencoded"
#define FORM_FIELDS_MAX 1000

struct form_text {
    const char *at; /* not NUL-terminated, and may contain NULs */
    size_t len;
};

struct form_field {
    struct form_text name;
    struct form_text value;
    struct form_text sent; /* the value before decoding; points into the text that was parsed */
    /* Only in a multipart form: */
    struct form_text filename, content_type;
    bool is_file;
    bool is_encoded; /* by a Content-Transfer-Encoding such as base64 */
};

struct form {
    char *store;
    struct form_field *fields; /* in the order of the text */
    size_t count;
    bool has_too_many;   /* fields: the reason for ST_FORM */
    const char *charset; /* set by form_body_parse; NULL: not supported */
    bool allows_wide;    /* likewise: a part may be in UTF-16 */
};

/* Parses a text; form_release must follow in any case. ST_FORM: more than FORM_FIELDS_MAX fields.
 * ST_NOMEM. */
enum status form_parse(const char *text, size_t len, struct form *form);
void form_release(struct form *form);

/* Appends a text, percent-encoded. */
void form_escape(const char *text, struct buf *out);
/* Removes the fields of that name from a form's text, and appends the new one. */
void form_set(struct buf *form, const char *name, const char *value);
/* Decodes the byte at *at, which is before end, and moves *at past it. */
char form_decode_byte(const char **at, const char *end);

bool form_is_named(const struct form_field *field, struct form_text name) MUST_CHECK;
/* Returns the first field with a name that is not a file, NULL when there is none. */
const struct form_field *form_find(const struct form *form, const char *name);
/* Returns the value of that field, or NULL. */
const struct form_text *form_get(const struct form *form, const char *name);

/* Returns the fields sorted by name, then by position; NULL: no memory. The caller frees it. */
const struct form_field **form_by_name(const struct form *form) MUST_CHECK;

/* Appends the name and value of each field, sorted by both and without duplicates. Twilio signs
 * this text after the URL (see src/webhooks in Twilio's Node library). */
void form_sorted(const struct form *form, struct buf *out);

#endif
