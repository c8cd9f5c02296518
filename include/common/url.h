/* url.h: finds the parts of a URL. It decodes, normalizes and rejects nothing, because providers
 * sign a URL exactly as it is written. */
#ifndef HOOKONCE_URL_H
#define HOOKONCE_URL_H

#include "common/compiler.h"
#include <stdbool.h>

#define URL_HOST_MAX   1024
#define URL_JOINED_MAX 8192

/* Pointers into the URL's text. Each part has its delimiter, and ends where the next one begins.
 * A part that is absent is empty, and never NULL. */
struct url {
    const char *scheme;   /* https:// */
    const char *login;    /* user:password@ */
    const char *host;     /* example.org, or [::1] */
    const char *port;     /* :8443 */
    const char *path;     /* /shop/notify.php */
    const char *query;    /* ?order=1 */
    const char *fragment; /* #top */
};

struct url url_split(const char *text) MUST_CHECK;
/* For a URL into which people paste a password without escaping it, as for a database or a mail
 * server. The login ends at the text's last @, and so may contain / ? and #. */
struct url url_split_pasted(const char *text) MUST_CHECK;

bool url_has_scheme(const char *text) MUST_CHECK;
/* Returns where the password begins in a pasted URL; NULL if there is none, or no scheme. */
const char *url_password(const char *text) MUST_CHECK;
/* A port that is not a number may be the start of a password that contains a slash. */
bool url_has_valid_port(const struct url *url) MUST_CHECK;
/* Returns ":443" for https, and otherwise ":80". */
const char *url_default_port(const struct url *url) MUST_CHECK;

/* Writes the host's name, without login and port, and returns out. */
const char *url_host(const char *text, char out[URL_HOST_MAX]);
/* Writes base, without a final slash, and then path. Returns out. */
const char *url_join(const char *base, const char *path, char out[URL_JOINED_MAX]);

#endif
