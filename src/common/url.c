#include "common/url.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

/* login_ends: the characters that a login cannot contain. */
static struct url split(const char *text, const char *login_ends)
{
    const char *slashes = strstr(text, "://");
    struct url url = {.scheme = text, .login = slashes != NULL ? slashes + strlen("://") : text};

    url.host = url.login + strcspn(url.login, login_ends);
    while (url.host > url.login && url.host[-1] != '@')
        url.host--;
    url.port = url.host + (url.host[0] == '[' ? strcspn(url.host, "]/?#") : 0);
    url.port += strcspn(url.port, ":/?#");
    url.path = url.port + strcspn(url.port, "/?#");
    url.query = url.path + strcspn(url.path, "?#");
    url.fragment = url.query + strcspn(url.query, "#");
    return url;
}

struct url url_split(const char *text)
{
    return split(text, "/?#");
}

struct url url_split_pasted(const char *text)
{
    return split(text, "");
}

bool url_has_scheme(const char *text)
{
    return url_split(text).login > text;
}

const char *url_password(const char *text)
{
    const struct url url = url_split_pasted(text);
    const char *colon = memchr(url.login, ':', (size_t)(url.host - url.login));

    return url.login > text && colon != NULL ? colon + 1 : NULL;
}

const char *url_default_port(const struct url *url)
{
    return strncasecmp(url->scheme, "https:", strlen("https:")) == 0 ? ":443" : ":80";
}

const char *url_host(const char *text, char out[URL_HOST_MAX])
{
    const struct url url = url_split(text);

    snprintf(out, URL_HOST_MAX, "%.*s", (int)(url.port - url.host), url.host);
    return out;
}

const char *url_join(const char *base, const char *path, char out[URL_JOINED_MAX])
{
    size_t len = strlen(base);

    if (len > 0 && base[len - 1] == '/')
        len--;
    snprintf(out, URL_JOINED_MAX, "%.*s%s", (int)len, base, path);
    return out;
}

bool url_has_valid_port(const struct url *url)
{
    return url->port + strspn(url->port, ":0123456789") == url->path;
}
