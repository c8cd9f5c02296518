/* logins.h: the dashboard's password file under serve. lighttpd reads the state's file "users" for
 * each request, so that file is a link to the operator's, and an edit takes effect at once. Only a
 * file that lighttpd cannot open, such as one for root alone, is copied. All functions report their
 * failures. */
#ifndef HOOKONCE_SERVE_LOGINS_H
#define HOOKONCE_SERVE_LOGINS_H

#include "state.h"

#include <sys/stat.h>

#define LOGINS_ADMIN "admin"

struct logins {
    struct buf password; /* of the generated login; empty with a file. The caller wipes it */
    const char *copied;  /* the file whose copy must be kept current; NULL: none */
    struct stat seen;    /* that file when it was last copied; zeroed if it was missing */
};

/* path is an htpasswd file, or NULL for one generated login. */
enum status logins_prepare(const struct state *state, struct logins *logins, const char *path);
/* Renews the copy if its file has changed. Nobody can log in while that file is unreadable. */
void logins_refresh(const struct state *state, struct logins *logins);

#endif
