#include "conf/known_secrets.h"

#include "common/clock.h"
#include "common/url.h"
#include "conf/tenant.h"
#include "conf_keys.h"
#include "provider/request_context.h"

#include <stdlib.h>
#include <string.h>

enum { CACHE_MS = 1000 };

void known_secrets_add_list(struct redactor *r, const struct secrets *secrets)
{
    for (int i = 0; i < secrets->count; i++)
        redactor_add(r, secrets->of[i].text);
}

/* A file has one secret on each line. */
static void add_file(struct redactor *r, const char *path)
{
    SCOPED(buf) text = {0};
    char *rest;

    if (conf_read_file(path, HOLDS_SECRET, &text) == NULL) {
        for (char *line = strtok_r(text.data, "\r\n", &rest); line != NULL;
             line = strtok_r(NULL, "\r\n", &rest))
            redactor_add(r, line);
    }
}

/* Adds secrets that this program has not loaded, as far as it can read them. A dispatcher loads
 * only those with which it signs. */
static void add_unloaded(struct redactor *r, const struct conf_secrets *written)
{
    for (int i = 0; i < written->count; i++) {
        const char *value = written->of[i].text;
        const char *path = conf_file_of(value), *variable = conf_env_of(value);

        if (path != NULL)
            add_file(r, path);
        else
            redactor_add(r, variable != NULL ? getenv(variable) : value);
    }
}

static void add_value(struct redactor *r, const char *loaded, const struct conf_secrets *written)
{
    if (loaded != NULL)
        redactor_add(r, loaded);
    else
        add_unloaded(r, written);
}

static void add_endpoint(struct redactor *r, const struct conf_endpoint *endpoint)
{
    known_secrets_add_list(r, &endpoint->policy.secrets);
    if (endpoint->policy.secrets.count == 0)
        add_unloaded(r, &endpoint->written);
    add_unloaded(r, &endpoint->rotation.written); /* a route may still quote an expired one */
    add_value(r, endpoint->policy.verify_token, &endpoint->written_token);
    add_value(r, endpoint->api_key, &endpoint->written_key);
}

static void add_own(struct redactor *r, const struct conf_sink *sink)
{
    known_secrets_add_list(r, &sink->policy.secrets);
    if (sink->policy.url != NULL)
        redactor_add_url(r, sink->policy.url,
                         sink->url.text != NULL && conf_sink_url_is_secret(sink));
    for (int i = 0; i < sink->header_count; i++)
        redactor_add_header(r, sink->headers[i].name, sink->headers[i].value);
}

/* Adds the password of a connection string: in a URL's login, or as the parameter password. A
 * password that is one plain word, such as "postgres", would only be given away by its mask. */
static void add_database(struct redactor *r, const char *conninfo)
{
    const char *at = strstr(conninfo, "password="), *ends = url_has_scheme(conninfo) ? "&" : " ";
    SCOPED(buf) password = {0};
    size_t len;

    if (at != NULL) {
        at += strlen("password=");
        ends = *at == '\'' ? "'" : ends;
        at += *at == '\'';
    } else if ((at = url_password(conninfo)) != NULL) {
        ends = "@";
    } else {
        return;
    }
    len = strcspn(at, ends);
    if (len <= strlen("postgres") && strspn(at, "abcdefghijklmnopqrstuvwxyz") >= len)
        return;
    password = SECRET_BUF(len);
    buf_add(&password, at, len);
    if (buf_failed(&password))
        buf_starve(&r->secrets);
    redactor_add(r, password.data);
}

static void add_application(struct redactor *r, const struct conf *conf)
{
    known_secrets_add_list(r, &conf->application_secrets);
    if (conf->application_secrets.count == 0)
        add_unloaded(r, &conf->written_application);
}

void known_secrets_add_signing(struct redactor *r, const struct conf_sink *sink)
{
    known_secrets_add_list(r, &sink->policy.secrets);
    if (sink->policy.secrets.count == 0)
        add_unloaded(r, &sink->written);
    if (sink->forwarded != NULL)
        add_endpoint(r, sink->forwarded);
}

void known_secrets_add_keys(struct redactor *r, const struct conf *conf)
{
    for (int i = 0; i < conf->count; i++)
        add_endpoint(r, &conf->endpoints[i]);
    for (int i = 0; i < conf->sink_count; i++)
        known_secrets_add_signing(r, &conf->sinks[i]);
    add_application(r, conf);
}

const char *known_secrets_redact_url(const struct conf *conf, const char *url,
                                     char out[REDACT_TEXT_MAX])
{
    SCOPED(redactor) secrets = {0};

    redactor_init(&secrets);
    if (conf != NULL)
        known_secrets_add_keys(&secrets, conf);
    return redact_url(&secrets, url, out);
}

void known_secrets_add_conf(struct redactor *r, const struct conf *conf)
{
    if (conf == NULL)
        return;
    for (int i = 0; i < conf->count; i++)
        add_endpoint(r, &conf->endpoints[i]);
    for (int i = 0; i < conf->sink_count; i++)
        add_own(r, &conf->sinks[i]);
    add_application(r, conf);
    if (conf->database != NULL)
        add_database(r, conf->database);
}

static void add_tenant(struct redactor *r, const struct conf_endpoint *section, const char *name)
{
    SCOPED(tenant) *tenant = NULL;
    enum status status = tenant_open(section, name, &tenant);

    if (status == ST_OK)
        add_endpoint(r, &tenant->endpoint);
    else if (status == ST_NOMEM)
        buf_starve(&r->secrets);
}

static void add_cached(struct redactor *r, const struct conf *conf,
                       struct known_secrets_cache *cache)
{
    if (cache->conf != conf || clock_left(cache->until) == 0) {
        redactor_release(&cache->secrets);
        redactor_init(&cache->secrets);
        known_secrets_add_conf(&cache->secrets, conf);
        cache->conf = conf;
        cache->until = clock_ms() + CACHE_MS;
    }
    redactor_add_all(r, &cache->secrets);
}

void known_secrets_add_sink(struct redactor *r, const struct conf_sink *sink, const char *tenant,
                            struct known_secrets_cache *cache)
{
    const struct conf_endpoint *endpoint = sink->forwarded;

    add_own(r, sink); /* it may be a changed copy, or belong to no configuration */
    if (cache != NULL)
        add_cached(r, sink->conf, cache);
    else
        known_secrets_add_conf(r, sink->conf);
    if (endpoint == NULL)
        return;
    if (endpoint->has_tenants && tenant_of(endpoint->name) == NULL && tenant != NULL)
        add_tenant(r, endpoint, tenant);
    else /* it may be a tenant's copy already */
        add_endpoint(r, endpoint);
}

void known_secrets_add_listed(struct redactor *r, const struct conf_sink *sink, const char *headers,
                              const char *query)
{
    if (sink->forwarded != NULL)
        request_context_add_credentials(sink->forwarded->context, headers, query, r);
}
