/* path.h: the syntax of a path, which selects values in an event: "items.0.sku", "@odata\.id".
 * Full stops separate the steps, and "\." is a full stop inside a name. hookonce.conf(5) says what
 * a path selects, and jsonpath.h follows one. The configuration checks each path when it loads, so
 * reading its steps cannot fail. The SQL function hookonce_steps gives the same steps. Owns
 * nothing. */
#ifndef HOOKONCE_PATH_H
#define HOOKONCE_PATH_H

#include "common/compiler.h"
#include <stdbool.h>
#include <stddef.h>

#define PATH_LEN_MAX 4096 /* bytes */

/* What a step selects in a list. In an object, every step is a member's name. */
enum path_kind {
    PATH_NAME,  /* nothing itself: it applies to each element */
    PATH_INDEX, /* an element: up to six digits, from 0 */
    PATH_SIGNED /* an element by any other integer; -1 is the last */
};

struct path_step {
    enum path_kind kind;
    long index; /* unless the kind is PATH_NAME */
    size_t len;
    char name[PATH_LEN_MAX + 1]; /* without escapes */
};

/* Returns what is wrong with the path in len bytes, as a phrase to follow a key's name; or NULL. */
const char *path_check(const char *path, size_t len) MUST_CHECK;
/* Reads the first step of a path. Returns the rest, NULL after the last step. */
const char *path_step(const char *path, struct path_step *step);
/* Reads the last step of a path. Returns the number of steps. */
int path_last(const char *path, struct path_step *step);
/* Returns whether a path has neither an escape nor a step of the kind PATH_SIGNED. */
bool path_is_plain(const char *path) MUST_CHECK;

#endif
