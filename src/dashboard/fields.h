/* fields.h: a URL's query or a posted form, as names and values. Owns the texts; releasing a zeroed
 * struct is legal. */
#ifndef HOOKONCE_FIELDS_H
#define HOOKONCE_FIELDS_H

#include "common/compiler.h"
#include "common/status.h"
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct field {
    const char *name, *value;
};

struct fields {
    struct field *of; /* in the order sent */
    int count;
    char *store;
};

/* ST_FORM: too many fields. ST_NOMEM. fields_release must follow. */
enum status fields_read(const char *text, size_t len, struct fields *fields);
void fields_release(struct fields *fields);

/* Returns whether all values are valid UTF-8, as the database requires. */
bool fields_are_text(const struct fields *fields) MUST_CHECK;

/* Returns the first value of that name; NULL when absent or empty. */
const char *fields_get(const struct fields *fields, const char *name);

/* The same, after removing the white space that comes along when a value is pasted. */
const char *fields_trim(struct fields *fields, const char *name);

#define FIELDS_WRONG_MAX 512 /* bytes of a message about a field */

/* Reads the time in a field as the CLI would, in microseconds; 0 if the field is empty. Returns
 * false for an invalid time, with a message that calls the field by its label. */
bool fields_time(const struct fields *fields, const char *name, const char *label, int64_t *time,
                 char wrong[FIELDS_WRONG_MAX]) MUST_CHECK;

#endif
