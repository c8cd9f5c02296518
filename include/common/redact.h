/* redact.h: replaces secrets by *** in a text that another program has written. A secret is found
 * however it is escaped (unescape.h) or wrapped, and so is a long enough part of it. Tokens that
 * look random are masked too, but names and paths are not. A redactor owns copies of its secrets,
 * and wipes them when it is released; releasing a zeroed one is legal. */
#ifndef HOOKONCE_REDACT_H
#define HOOKONCE_REDACT_H

#include "common/buf.h"

#define REDACT_MASK     "***"
#define REDACT_TEXT_MAX 2048 /* bytes of a text that are read */

struct redactor {
    struct buf secrets;
};

void redactor_init(struct redactor *r);
void redactor_release(struct redactor *r);

/* Adds the secrets of another redactor. */
void redactor_add_all(struct redactor *r, const struct redactor *other);

/* Each of these ignores NULL. */

/* Adds a secret and, if it has the form USER:PASSWORD, also its password and its base64. */
void redactor_add(struct redactor *r, const char *secret);
/* Adds a URL's login, the values of its query, and the segments of its path that are not ordinary
 * words; with secret_path, those too. */
void redactor_add_url(struct redactor *r, const char *url, bool secret_path);
/* Adds the values of a query string. */
void redactor_add_query(struct redactor *r, const char *query);
/* Adds a header's value, unless the header only describes the request. */
void redactor_add_header(struct redactor *r, const char *name, const char *value);
/* Likewise for "Name: value" lines. */
void redactor_add_headers(struct redactor *r, const char *lines);

/* Copies a text with its secrets masked, and only then cuts it to room bytes with the NUL, between
 * two UTF-8 characters. cut: the text is the start of a longer one, so its last word may be the
 * start of a secret, and is left out. What is cut in either way ends in TEXT_CUT, for which room
 * must suffice. Writes "" if the redactor has run out of memory. */
void redact(const struct redactor *r, const char *text, bool cut, char *out, size_t room);

/* Writes a URL as it may be printed, and returns out. Masks its login, its query, each segment of
 * its path that redactor_add_url would add, and the secrets that known has. known may be NULL. */
const char *redact_url(const struct redactor *known, const char *url, char out[REDACT_TEXT_MAX]);

#endif
