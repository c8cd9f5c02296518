/* whole.h: decides whether a body is all that its sender sent. A token verifies half a body as well
 * as a whole one, and a stored fragment would turn the provider's retry into a duplicate. Three
 * things can show that a body is whole: a signature over it, its syntax, and the way in which the
 * web server delimits it (http_end). Owns nothing. */
#ifndef HOOKONCE_WHOLE_H
#define HOOKONCE_WHOLE_H

#include "provider/payload.h"

enum syntax {
    SYNTAX_NONE,  /* says nothing about the end: text, binary data, a malformed document */
    SYNTAX_OPEN,  /* the beginning of a JSON, XML or multipart document, without its end */
    SYNTAX_CLOSED /* such a document with its end */
};

/* type: the Content-Type, or NULL. A NUL must follow the body. */
enum syntax whole_syntax(const char *type, const char *body, size_t len) MUST_CHECK;

/* Checks a verified body, of which p is the payload. ST_BODY_SHORT: it is truncated, or was
 * dropped. ST_BODY_UNDELIMITED: nothing shows whether it is whole. */
enum status whole_check(const struct verified *verified, const struct payload *p);

/* Returns ST_BODY_SHORT if that is why a body has failed to verify or to parse; else status. */
enum status whole_explain(enum status status, const struct http_request *request,
                          const struct buf *body);

#endif
