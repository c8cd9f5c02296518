/* header_name.h: what a header's name says: whom the header belongs to, and how it is spelled. CGI
 * loses the spelling, so names are compared after sensitive_fold. Owns nothing. */
#ifndef HOOKONCE_HEADER_NAME_H
#define HOOKONCE_HEADER_NAME_H

#include "provider/scheme.h"

/* Folds a name, and returns folded. NULL becomes "", and a long name is cut. */
const char *header_name_fold(const char *name, char folded[SCHEME_PLACE_MAX]);

/* Finds a name in a list of places or a template, such as "header:A + header:B" or "{header:A}".
 * kind precedes the name, and may be "". Returns the name as text spells it, without a NUL after
 * it; NULL if it is absent or text is NULL. */
const char *header_name_find(const char *text, const char *kind, const char *folded) MUST_CHECK;

/* Returns whether a header belongs to one connection or to hookonce, and so is never forwarded. */
bool header_name_is_local(const char *folded) MUST_CHECK;
/* Returns whether web servers or proxies add a header. */
bool header_name_is_proxy(const char *folded) MUST_CHECK;

/* Returns the name as a scheme spells it among the headers that it reads, other than its signature;
 * NULL if it reads no such header. As in header_name_find, no NUL follows. */
const char *header_name_in_scheme(const struct scheme *scheme, const char *folded) MUST_CHECK;

/* Appends a name as one of the schemes (NULL after the last) or the places in listed (may be NULL)
 * spell it; otherwise with its words capitalized. */
void header_name_spell(const struct scheme *const *schemes, const char *listed, const char *folded,
                       struct buf *out);

#endif
