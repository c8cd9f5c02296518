/* Checks a section whose path has {tenant}: no setting may let one tenant act as another. */
#include "conf_keys.h"

#include <string.h>

static bool names_tenant(const char *text)
{
    return text != NULL && strstr(text, CONF_TENANT_PART) != NULL;
}

static int line_of(const struct conf_endpoint *e, const char *key)
{
    return e->lines[conf_key_find(CONF_ENDPOINT, key)];
}

/* A tenant's name has neither dot nor slash, so no file of such a form can be two tenants'. */
static bool is_tenant_file(const char *written)
{
    const char *part = strstr(written, CONF_TENANT_PART), *rest;
    char path[CONF_PATH_MAX];

    if (part == NULL || !conf_tenant_file(written, "x", path))
        return false;
    rest = part + strlen(CONF_TENANT_PART);
    return part[-1] == '/' && strchr("./", *rest) != NULL && !names_tenant(rest) &&
           strstr(rest, "/..") == NULL;
}

static void check_file(struct conf_reading *r, const char *key, const struct conf_secrets *written)
{
    if (written->count > 0 && !is_tenant_file(written->of[0].text))
        conf_mistake(r, written->of[0].line,
                     "%s must name a file for each tenant: write file:/DIRECTORY/{tenant}, "
                     "file:/DIRECTORY/{tenant}.SUFFIX or file:/DIRECTORY/{tenant}/FILE",
                     key);
    if (written->count > 1)
        conf_mistake(r, written->of[1].line,
                     "%s may be given only once with {tenant}: to rotate a tenant's secret, put "
                     "both in its file, one on each line",
                     key);
}

static void check_overlap(struct conf_reading *r, const struct conf_endpoint *e)
{
    const struct conf *conf = r->target.conf;

    for (const struct conf_endpoint *o = conf->endpoints; o < conf->endpoints + conf->count; o++) {
        if (conf_has_path(o) && !conf_same_path(o->path, e->path) &&
            conf_path_matches(o->path, e->path, NULL) && conf_path_matches(e->path, o->path, NULL))
            conf_mistake(r, e->line,
                         "endpoint \"%s\" matches the same paths as endpoint \"%s\": add a fixed "
                         "segment to one",
                         e->name, o->name);
    }
}

/* A file of that literal name would serve as everybody's secret. */
static void check_without_tenants(struct conf_reading *r, const struct conf_endpoint *e)
{
    for (int i = 0; i < e->written.count; i++) {
        if (names_tenant(e->written.of[i].text) && conf_file_of(e->written.of[i].text) != NULL)
            conf_mistake(r, e->written.of[i].line,
                         "secret has {tenant}, but path has not: write path = /webhooks/{tenant}");
    }
}

void conf_check_tenants(struct conf_reading *r, struct conf_endpoint *e)
{
    e->has_tenants = names_tenant(e->path);
    if (!e->has_tenants) {
        check_without_tenants(r, e);
        return;
    }
    check_overlap(r, e);
    check_file(r, "secret", &e->written);
    check_file(r, "api_key", &e->written_key);
    if (conf_is_per_tenant(&e->written_token))
        check_file(r, "verify_token", &e->written_token);
    if (conf_is_per_tenant(&e->written_certificate))
        conf_mistake(
            r, line_of(e, "certificate"),
            "certificate is the provider's, and the same for all tenants: remove {tenant}");
    if (e->policy.url != NULL && !names_tenant(e->policy.url))
        conf_mistake(r, line_of(e, "url"),
                     "url must contain {tenant}, because each tenant has its own URL");
    if (conf_given(e, "builtin_handlers") && e->builtin_handlers)
        conf_mistake(r, line_of(e, "builtin_handlers"),
                     "builtin_handlers cannot be on with {tenant}, because all tenants would share "
                     "one ledger: bind a function instead (see guides/tenants.md)");
    e->builtin_handlers = false;
}
