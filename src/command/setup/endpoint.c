/* Which endpoint the answers mean, and whose secret a file is. */
#include "setup.h"

#include "cli/cmd.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

void setup_secret_path(const struct setup *s, char path[CONF_PATH_MAX])
{
    snprintf(path, CONF_PATH_MAX, "%.*s.%s.secret", setup_conf_stem(s), s->conf, s->name);
}

bool setup_has_secret(const struct setup *s)
{
    char path[CONF_PATH_MAX];

    setup_secret_path(s, path);
    return access(path, F_OK) == 0 ||
           (s->existing != NULL && !conf_reads_secret(s->existing, path));
}

enum status setup_use_endpoint(struct setup *s, const struct conf_endpoint *e)
{
    if (e->wrong != NULL)
        return cmd_fail(ST_CONF, "%s", e->wrong);
    s->existing = e;
    s->name = e->name;
    s->path = e->path;
    return ST_OK;
}

/* A new endpoint must not take another's name or secret file. */
static enum status check_new(const struct setup *s, const struct conf *conf)
{
    const struct conf_endpoint *e = conf_endpoint(conf, s->name);
    char path[CONF_PATH_MAX];

    if (e != NULL && e->wrong != NULL)
        return cmd_fail(ST_CONF, "%s", e->wrong);
    if (e != NULL)
        return cmd_fail(ST_USAGE,
                        "%s already has an endpoint %s on another path: choose a different name "
                        "with --endpoint",
                        s->conf, s->name);
    setup_secret_path(s, path);
    for (e = conf->endpoints; e < conf->endpoints + conf->count; e++) {
        if (conf_reads_secret(e, path))
            return cmd_fail(ST_USAGE,
                            "%s is the secret of the endpoint %s: choose a different name with "
                            "--endpoint",
                            path, e->name);
    }
    return ST_OK;
}

enum status setup_match_endpoint(struct setup *s, const struct conf *conf, bool named)
{
    const struct conf_endpoint *e = conf_route(conf, s->path);

    if (e == NULL || e->has_tenants || !conf_has_path(e))
        return check_new(s, conf);
    if (e->wrong == NULL && (e->preset != s->provider || (named && strcmp(e->name, s->name) != 0)))
        return cmd_fail(ST_USAGE,
                        "the path %s belongs to the %s endpoint %s: choose another with --path",
                        s->path, e->policy.scheme->provider, e->name);
    return setup_use_endpoint(s, e);
}
