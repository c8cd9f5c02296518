/* Finds endpoints, sinks and mistakes in a configuration that was read. */
#include "conf/conf.h"

#include "conf/tenant.h"
#include "conf_keys.h"

#include <string.h>

bool conf_hides_paths(const struct conf *conf)
{
    for (int i = 0; i < conf->count; i++) {
        if (conf_before_secret(conf->endpoints[i].path) > 0)
            return true;
    }
    return false;
}

const struct conf_endpoint *conf_route(const struct conf *conf, const char *path)
{
    const struct conf_endpoint *told = NULL, *any = NULL, *lost = NULL;

    for (int i = 0; i < conf->count; i++) {
        const struct conf_endpoint *e = &conf->endpoints[i];

        if (e->path == NULL)
            lost = e;
        else if (strcmp(e->path, "*") == 0)
            any = any == NULL ? e : any;
        else if (conf_same_path(e->path, path))
            return e;
        else if (strchr(e->path, '{') != NULL && conf_path_matches(e->path, path, NULL) &&
                 (told == NULL || conf_path_precedes(e->path, told->path)))
            told = e;
    }
    return told != NULL ? told : any != NULL ? any : lost;
}

bool conf_has_path(const struct conf_endpoint *endpoint)
{
    return endpoint != NULL && endpoint->path != NULL && strcmp(endpoint->path, "*") != 0;
}

const char *conf_url_path(const struct conf *conf, const char *url)
{
    const char *host = strstr(url, "://"), *path = host == NULL ? NULL : strchr(host + 3, '/');

    while (path != NULL && !conf_has_path(conf_route(conf, path)))
        path = strchr(path + 1, '/');
    return path;
}

const struct conf_endpoint *conf_route_url(const struct conf *conf, const char *url)
{
    const char *host = strstr(url, "://"), *path = conf_url_path(conf, url);

    if (path == NULL && host != NULL)
        path = strchr(host + 3, '/');
    return path == NULL ? NULL : conf_route(conf, path);
}

bool conf_url_reaches(const struct conf *conf, const char *url,
                      const struct conf_endpoint *endpoint)
{
    const char *path = conf_url_path(conf, url);

    return conf_route_url(conf, url) == conf_endpoint(conf, endpoint->name) &&
           (!endpoint->has_tenants ||
            (path != NULL && conf_path_matches(endpoint->path, path, NULL)));
}

bool conf_lacks(const struct conf *conf, const char *endpoint)
{
    const struct conf_endpoint *e = conf == NULL ? NULL : conf_endpoint(conf, endpoint);

    if (e == NULL)
        return conf != NULL;
    return e->wrong == NULL && tenant_of(endpoint) != NULL &&
           conf_tenant_unknown(e, tenant_of(endpoint));
}

/* A section with a mistake may be one that has tenants. */
const struct conf_endpoint *conf_endpoint(const struct conf *conf, const char *name)
{
    for (const struct conf_endpoint *e = conf->endpoints; e < conf->endpoints + conf->count; e++) {
        if (tenant_same_section(e->name, name))
            return tenant_of(name) == NULL || e->has_tenants || e->wrong != NULL ? e : NULL;
    }
    return NULL;
}

const char *conf_wrong_sink(const struct conf *conf)
{
    const char *wrong = conf->unknown;

    for (int i = 0; i < conf->sink_count && wrong == NULL; i++)
        wrong = conf->sinks[i].wrong;
    return wrong;
}

const char *conf_wrong(const struct conf *conf, int n)
{
    for (int i = 0; i < conf->count; i++) {
        if (conf->endpoints[i].wrong != NULL && n-- == 0)
            return conf->endpoints[i].wrong;
    }
    for (int i = 0; i < conf->sink_count; i++) {
        if (conf->sinks[i].wrong != NULL && n-- == 0)
            return conf->sinks[i].wrong;
    }
    return n == 0 ? conf->alerts.wrong : NULL;
}

bool conf_same_session(const struct conf *a, const struct conf *b)
{
    const char *one = a->schema == NULL ? "" : a->schema;

    return strcmp(a->database, b->database) == 0 && a->prepare == b->prepare &&
           strcmp(one, b->schema == NULL ? "" : b->schema) == 0;
}

bool conf_has_sink(const struct conf *conf, enum conf_sink_type type)
{
    for (int i = 0; i < conf->sink_count; i++) {
        if (conf->sinks[i].type == type)
            return true;
    }
    return false;
}
