/* guard.h: authorization. A change needs three things: a login (login.h) that is listed in
 * dashboard_operators, a CSRF token in the form that matches the cookie (which no other site can
 * read or send), and headers in which the browser confirms that the form came from this site. */
#ifndef HOOKONCE_GUARD_H
#define HOOKONCE_GUARD_H

#include "conf/conf.h"
#include "fields.h"
#include "http/http.h"
#include "login.h"

#define GUARD_TOKEN_MAX 33 /* with the NUL */

/* Returns whether the login is among dashboard_operators or, without that key, owns the account. */
bool guard_may_change(const struct conf *conf, const struct login *login);

/* Takes the CSRF token from the cookie, or generates one; "" if that fails. Returns whether the
 * token is new: the response must then include guard_cookie. */
bool guard_token(const struct http_request *request, char token[GUARD_TOKEN_MAX]);
void guard_cookie(const struct http_request *request, const char *token, struct buf *headers);

/* Returns why a POST may not have come from one of the dashboard's forms; NULL if it did. */
const char *csrf_check(const struct http_request *request, const struct fields *form,
                       const char *token);

#endif
