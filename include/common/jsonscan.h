/* jsonscan.h: validates the tokens (jsontext.h) and the structure of a JSON text in one pass, and
 * notes where its outer members are. A NUL must follow the text. Owns nothing. */
#ifndef HOOKONCE_JSONSCAN_H
#define HOOKONCE_JSONSCAN_H

#include "common/buf.h"
#include "common/compiler.h"
#include "common/status.h"
#include <stdint.h>

#define JSONSCAN_DEPTH_MAX 512 /* levels of nesting, the innermost value included */
#define JSONSCAN_LEVELS    3   /* of objects whose members are indexed: data.object.id */

struct jsonscan_member {
    uint32_t name, name_len; /* offset and length in the text, without the quotation marks */
    uint32_t value;          /* offset */
    uint32_t inner;          /* how many of the following entries are inside the value */
};

/* The members of the outer objects, in the order of the text. Objects in arrays are left out. */
struct jsonscan_index {
    struct jsonscan_member *members; /* the caller's */
    uint32_t room;
    uint32_t count;   /* 0 too if they do not fit, or if a name has an escape */
    size_t tree_size; /* the most bytes that json-c needs to parse the text */
    size_t values;    /* objects, arrays and scalars, at any level; a member's name is none */
};

/* fixed: as in jsontext_check. ST_JSON, ST_JSON_DEPTH, ST_NOMEM. */
enum status jsonscan(const char *text, size_t len, struct buf *fixed, struct jsonscan_index *index);
/* Only validates. ST_JSON, ST_JSON_DEPTH. */
enum status jsonscan_check(const char *text, size_t len);

/* Both count from 1; the column counts characters. */
struct jsonscan_position {
    size_t line, column;
};

/* Returns the start of the first invalid token; line 0 if there is none within the depth limit. */
struct jsonscan_position jsonscan_error(const char *text, size_t len) MUST_CHECK;

#endif
