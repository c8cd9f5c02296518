#include "admin/rule_way.h"

#include "common/url.h"

#include <string.h>
#include <strings.h>

enum { WAY_MAX = 1 << 20 };

static void init(struct rule_way *way)
{
    *way = (struct rule_way){0};
    way->url = SECRET_BUF(WAY_MAX);
    way->headers = SECRET_BUF(WAY_MAX);
}

void rule_way_of_provider(struct rule_way *way, const char *url)
{
    init(way);
    buf_text(&way->url, url);
}

/* Returns a setting's value, or NULL if it is in a file or variable that was not read. */
static const char *value_of(const char *resolved, const struct conf_secret *written)
{
    if (resolved != NULL || written->text == NULL || conf_is_reference(written->text))
        return resolved;
    return written->text;
}

static bool is_resolved(const struct conf_sink *forward)
{
    for (int i = 0; i < forward->header_count; i++) {
        if (value_of(forward->headers[i].value, &forward->headers[i].written) == NULL)
            return false;
    }
    return value_of(forward->policy.url, &forward->url) != NULL;
}

static bool has_same_server(const struct url *a, const struct url *b)
{
    const size_t len = (size_t)(a->path - a->scheme);

    return len == (size_t)(b->path - b->scheme) && strncmp(a->scheme, b->scheme, len) == 0;
}

/* Returns whether the forward asks for the host of url, as the rule requires. */
static bool follow(struct rule_way *way, const struct conf_sink *forward, const char *credential,
                   const char *url)
{
    const char *address = value_of(forward->policy.url, &forward->url), *site = address;
    const struct url from = url_split(address), route = url_split(url);
    char requested[URL_HOST_MAX], wanted[URL_HOST_MAX];

    buf_format(&way->url, "%.*s%s", (int)(from.path - address), address, route.path);
    way->is_elsewhere = !has_same_server(&from, &route);
    for (int i = 0; i < forward->header_count; i++) {
        const char *name = forward->headers[i].name;
        const char *value = value_of(forward->headers[i].value, &forward->headers[i].written);

        if (strcasecmp(name, "Host") == 0)
            site = value;
        if (credential != NULL && strcasecmp(name, credential) == 0)
            way->has_credential = true;
        if (strcasecmp(name, "Origin") != 0) /* the rule would pass over the request */
            buf_format(&way->headers, "%s: %s\n", name, value);
    }
    return strcasecmp(url_host(site, requested), url_host(url, wanted)) == 0;
}

bool rule_way_of_forward(struct rule_way *way, const struct conf_endpoint *endpoint,
                         const char *url)
{
    static const struct conf_lookup with_secrets = {.need = CONF_SINKS_SECRETS};
    const struct conf_sink *forward = endpoint->forwards.sinks[0];
    SCOPED(conf) *reloaded = NULL;
    char error[CONF_ERROR_MAX];
    bool follows;

    init(way);
    way->authorities = forward->authorities;
    if (!is_resolved(forward) &&
        conf_load(forward->conf->source, &with_secrets, &reloaded, error) == ST_OK)
        forward = conf_sink(reloaded, forward->name);
    follows = forward != NULL && is_resolved(forward) &&
              follow(way, forward, scheme_header(endpoint->policy.scheme), url);
    return follows && (way->is_elsewhere || way->headers.len > 0 || way->authorities != NULL);
}

void rule_way_release(struct rule_way *way)
{
    buf_release(&way->url);
    buf_release(&way->headers);
}
