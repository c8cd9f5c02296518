/* login.h: who is logged in. REMOTE_USER shows only that the web server accepted some login: it may
 * be another site's, because servers merge the rules of all sites that match a URL. So wherever the
 * dashboard has a password file of its own, it checks the password itself. Without one, the
 * operator has chosen the web server's login or single sign-on, and REMOTE_USER counts. */
#ifndef HOOKONCE_DASHBOARD_LOGIN_H
#define HOOKONCE_DASHBOARD_LOGIN_H

#include "http/http.h"

#define LOGIN_MAX 1024 /* bytes of a name and its password */

struct login {
    char name[LOGIN_MAX];
    bool owns_account; /* the login that the archive's cron job has created */
};

struct login_refusal {
    int code; /* of HTTP; 401 must ask for Basic credentials */
    const char *why;
};

/* Fills in the login and returns NULL, or returns why the request is refused. */
const struct login_refusal *login_check(const struct http_request *request,
                                        struct login *login) MUST_CHECK;

#endif
