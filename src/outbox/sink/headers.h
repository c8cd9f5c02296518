/* headers.h: reads "Name: value" lines, as in struct sink_message. NULL is an empty list. */
#ifndef HOOKONCE_SINK_HEADERS_H
#define HOOKONCE_SINK_HEADERS_H

#include <stdbool.h>

/* Points into the lines; not NUL-terminated. */
struct sink_header {
    const char *name, *value;
    int name_len, value_len;
};

/* Reads the first header and moves *lines past it. Returns false at the end. */
bool sink_headers_next(const char **lines, struct sink_header *header);
/* Finds the first header with a name, in any letter case. The name ends at a colon or a NUL. */
bool sink_headers_find(const char *lines, const char *name, struct sink_header *header);
/* Returns whether the name is Hookonce-*, in any spelling that CGI maps to the same variable. An
 * application trusts these headers, so a sender's are not passed on. */
bool sink_header_is_reserved(const struct sink_header *header);

#endif
