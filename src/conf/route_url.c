#include "conf/route_url.h"

#include <string.h>
#include <strings.h>

#define HOST  "Host"
#define PROTO "X-Forwarded-Proto"

bool route_url_uses(const struct conf_header *header)
{
    return strcasecmp(header->name, HOST) == 0 || strcasecmp(header->name, PROTO) == 0;
}

static const char *header_of(const struct conf_sink *sink, const char *name)
{
    for (int i = 0; i < sink->header_count; i++) {
        if (strcasecmp(sink->headers[i].name, name) == 0)
            return sink->headers[i].value;
    }
    return NULL;
}

static const char *authority_of(const char *url)
{
    const char *slashes = strstr(url, "://");

    return slashes == NULL ? url : slashes + strlen("://");
}

static const char *path_of(const char *url)
{
    const char *authority = authority_of(url);

    return authority + strcspn(authority, "/?#");
}

/* Appends the Host header that a client derives from a URL: without the user and a default port. */
static void add_host(const char *url, struct buf *out)
{
    const char *host = authority_of(url), *end = path_of(url), *at;
    const char *port = strncasecmp(url, "https:", strlen("https:")) == 0 ? ":443" : ":80";

    while ((at = memchr(host, '@', (size_t)(end - host))) != NULL)
        host = at + 1;
    if ((size_t)(end - host) > strlen(port) && strncmp(end - strlen(port), port, strlen(port)) == 0)
        end -= strlen(port);
    buf_add(out, host, (size_t)(end - host));
}

void route_url(const struct conf_sink *sink, const char *url, struct buf *out)
{
    const char *host = header_of(sink, HOST), *proto = header_of(sink, PROTO), *path = path_of(url);

    if (proto != NULL)
        buf_format(out, "%s://", proto);
    else
        buf_add(out, url, (size_t)(authority_of(url) - url));
    if (host != NULL)
        buf_text(out, host);
    else
        add_host(url, out);
    buf_format(out, "%s%.*s", *path == '/' ? "" : "/", (int)strcspn(path, "#"), path);
}

/* Compares a URL or path with a configured one, in which {tenant} matches any name. Ignores their
 * queries. */
static bool same_target(const char *given, const char *configured)
{
    while (*configured != '\0' && *configured != '?' && *configured != '#') {
        if (strncmp(configured, CONF_TENANT_PART, strlen(CONF_TENANT_PART)) == 0) {
            configured += strlen(CONF_TENANT_PART);
            while (*given != *configured && strchr("/?#", *given) == NULL)
                given++;
        } else if (*given++ != *configured++) {
            return false;
        }
    }
    return strchr("?#", *given) != NULL;
}

const struct conf_sink *route_url_sink(const struct conf_endpoint *endpoint, const char *url,
                                       bool any)
{
    const struct conf_sink *found = NULL;
    const char *path = path_of(url);
    bool endpoint_path =
        same_target(path, endpoint->path) ||
        (endpoint->policy.url != NULL && same_target(path, path_of(endpoint->policy.url)));

    for (int i = 0; i < endpoint->forwards.count; i++) {
        const struct conf_sink *sink = endpoint->forwards.sinks[i];

        if (sink->policy.url == NULL)
            continue;
        if (same_target(url, sink->policy.url))
            return sink->sign_url == SIGN_URL_SINK ? sink : NULL;
        if (sink->sign_url == SIGN_URL_SINK && found == NULL &&
            (any || (!endpoint_path && same_target(path, path_of(sink->policy.url)))))
            found = sink;
    }
    return found;
}

const struct conf_sink *route_url_nearest_sink(const struct conf_endpoint *endpoint,
                                               const char *url)
{
    const struct conf_sink *first = NULL, *by_path = NULL;

    for (int i = 0; i < endpoint->forwards.count; i++) {
        const struct conf_sink *sink = endpoint->forwards.sinks[i];

        if (sink->policy.url == NULL)
            continue;
        if (same_target(url, sink->policy.url))
            return sink;
        if (by_path == NULL && same_target(path_of(url), path_of(sink->policy.url)))
            by_path = sink;
        if (first == NULL)
            first = sink;
    }
    return by_path != NULL ? by_path : first;
}
