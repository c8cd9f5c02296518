/* Judges a configuration when all lines are read. */
#include "common/audience.h"
#include "common/chain.h"
#include "conf_keys.h"

#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* Appends the providers that a key describes: "a, b or c". */
static void name_takers(const char *key, struct buf *out)
{
    const struct scheme *scheme, *last = NULL;
    size_t n = 0;

    while ((scheme = scheme_at(n++)) != NULL) {
        if (!scheme_takes(scheme, key))
            continue;
        if (last != NULL)
            buf_format(out, "%s%s", out->len == 0 ? "" : ", ", last->provider);
        last = scheme;
    }
    if (last != NULL)
        buf_format(out, "%s%s", out->len == 0 ? "" : " or ", last->provider);
}

/* Applies the keys that may change a row of scheme_table.c. */
static void override_row(struct conf_endpoint *e)
{
    const struct scheme *scheme = e->policy.scheme;

    if (!conf_given(e, "unique_id"))
        e->own.unique_id = scheme->unique_id;
    if (!conf_given(e, "retry_changes"))
        e->own.retry_changes = scheme->retry_changes;
    e->row = *scheme;
    e->row.unique_id = e->own.unique_id;
    e->row.retry_changes = e->own.retry_changes;
    if (conf_given(e, "type"))
        memcpy(e->row.type, e->own.type, sizeof(e->row.type));
    if (conf_given(e, "type") || conf_given(e, "unique_id") || conf_given(e, "retry_changes"))
        e->policy.scheme = &e->row;
}

/* Refuses keys unknown to the provider's row, and puts the file's type into a copy of the row. */
static void take_own(struct conf_reading *r, struct conf_endpoint *e)
{
    const struct scheme *scheme = e->policy.scheme;
    const struct conf_key *key;
    struct buf takers;

    for (size_t n = 0; (key = conf_key_at(n)) != NULL; n++) {
        if (key->of != OF_HMAC || e->lines[n] == 0 || scheme_takes(scheme, key->name))
            continue;
        buf_init(&takers, 1024);
        name_takers(key->name, &takers);
        conf_mistake(r, e->lines[n], "%s applies only to provider %s, not to %s: remove it",
                     key->name, takers.data == NULL ? "hmac" : takers.data, scheme->provider);
        buf_release(&takers);
    }
    if (scheme != &e->own)
        override_row(e);
}

/* Refuses keys without a meaning for the provider (probably mistakes), and a missing url. */
static void check_use(struct conf_reading *r, const struct conf_endpoint *e)
{
    const struct scheme *scheme = e->policy.scheme;
    bool signs_url = scheme_signs(scheme, "{url}");

    if (signs_url && e->policy.url == NULL)
        conf_mistake(r, e->line,
                     "endpoint \"%s\" has no url, and %s signs it: add url = https://..., exactly "
                     "as registered with the provider",
                     e->name, scheme->provider);
    if (scheme != &e->own && conf_before_secret(e->path) > 0)
        conf_mistake(r, e->line,
                     "endpoint \"%s\" has %s in its path, but %s uses signatures: remove it",
                     e->name, SCHEME_SECRET_PART, scheme->provider);
    if (scheme->each != NULL && e->mode == MODE_SYNC)
        conf_mistake(r, e->line,
                     "endpoint \"%s\": in mode sync one failing element would block all others: "
                     "use mode = auto",
                     e->name);
    if (!signs_url && e->policy.url != NULL)
        conf_mistake(r, e->line, "endpoint \"%s\" has a url, but %s does not sign it: remove it",
                     e->name, scheme->provider);
    if (e->policy.tolerance > 0 && scheme_tolerance(scheme) == 0)
        conf_mistake(r, e->line,
                     "endpoint \"%s\" has a tolerance, but %s does not sign a timestamp: remove it",
                     e->name, scheme->provider);
    if (!scheme->has_stripe_fields && (e->livemode >= 0 || strcmp(e->account, "none") != 0))
        conf_mistake(r, e->line,
                     "endpoint \"%s\": livemode and account apply only to Stripe: remove them",
                     e->name);
}

/* Reads a value that is written like a secret into *to, up to a character of `ends`. */
static void take_text(struct conf_reading *r, const char *key, const struct conf_secrets *written,
                      const char *ends, const char **to)
{
    char text[SCHEME_SECRET_MAX + 1];

    if (written->count == 0 || !conf_good(r))
        return;
    if (conf_resolve(r, key, &written->of[0], text, sizeof(text))) {
        text[strcspn(text, ends)] = '\0';
        if (text[0] == '\0')
            conf_mistake(r, written->of[0].line, "%s is empty", key);
        *to = conf_keep(r->target.conf, text);
    }
    explicit_bzero(text, sizeof(text));
}

/* Checks what an endpoint must have. */
static void check_needs(struct conf_reading *r, const struct conf_endpoint *e)
{
    const struct conf_endpoint *other;

    if (e->path == NULL)
        conf_mistake(r, e->line, "endpoint \"%s\" has no path: add path = /webhooks/%s", e->name,
                     e->name);
    if (e->policy.scheme == NULL)
        conf_mistake(r, e->line, "endpoint \"%s\" has no provider: add provider = stripe", e->name);
    if (e->written.count == 0)
        conf_mistake(r, e->line,
                     "endpoint \"%s\" has no secret: add secret = file:/PATH with the provider's "
                     "signing secret",
                     e->name);
    other = e->path == NULL ? e : conf_route(r->target.conf, e->path);
    if (other != e)
        conf_mistake(r, e->line,
                     "endpoint \"%s\" has the same path as endpoint \"%s\": paths must be unique",
                     e->name, other->name);
}

/* Returns the host that replaces the provider's certificate hosts, or NULL. PayPal's api-m hosts,
 * which select the environment for reconcile, do not: deliveries name certificates on api hosts. */
static const char *certificate_host(const struct conf_endpoint *e)
{
    const struct scheme_certificate *c = e->policy.scheme->certificate;

    if (c == NULL || e->api == NULL)
        return NULL;
    for (const char *const *host = c->hosts; host != NULL && *host != NULL; host++) {
        if (strstr(*host, "//api-m.") != NULL && strncmp(e->api, *host, strlen(*host)) == 0)
            return NULL;
    }
    return e->api;
}

/* Takes the file's certificate, and the address for fetching the provider's. */
static void take_certificate(struct conf_reading *r, struct conf_endpoint *e)
{
    struct buf der;

    e->policy.api = certificate_host(e);
    take_text(r, "certificate", &e->written_certificate, "", &e->policy.certificate);
    if (e->policy.certificate == NULL)
        return;
    buf_init(&der, SCHEME_SECRET_MAX);
    if (!chain_read(e->policy.certificate, &der))
        conf_mistake(r, e->written_certificate.of[0].line,
                     "certificate is invalid: use a PEM file with a BEGIN CERTIFICATE line");
    buf_release(&der);
}

static void take_secrets(struct conf_reading *r, struct conf_endpoint *e)
{
    if (r->lookup->need == CONF_ALL_SECRETS ||
        (r->lookup->need == CONF_SINKS_SECRETS && e->forwards.count > 0))
        conf_take_secrets(r, "endpoint", e->name, &e->written, &e->policy);
    if (r->lookup->need == CONF_ALL_SECRETS)
        take_text(r, "api_key", &e->written_key, " \t\r\n", &e->api_key);
    if (r->lookup->need == CONF_ALL_SECRETS && conf_needs_api_key(e))
        e->policy.api_key = e->api_key;
}

static void check_endpoint(struct conf_reading *r, struct conf_endpoint *e)
{
    check_needs(r, e);
    conf_check_tenants(r, e);
    if (!conf_good(r))
        return;
    if (e->policy.scheme == &e->own)
        conf_check_own(r, e);
    take_own(r, e);
    conf_settle(e);
    check_use(r, e);
    if (conf_needs_api_key(e) && e->written_key.count == 0)
        conf_mistake(
            r, e->line,
            "endpoint \"%s\" has no api_key, and %s sends only an id: add api_key = file:/PATH",
            e->name, e->policy.scheme->provider);
    if (!e->has_tenants)
        take_secrets(r, e);
    if (r->lookup->need != CONF_ALL_SECRETS)
        return;
    take_certificate(r, e);
    if (conf_needs_api_key(e))
        e->policy.api = e->api;
    if (!e->has_tenants || !conf_is_per_tenant(&e->written_token))
        take_text(r, "verify_token", &e->written_token, "\r\n", &e->policy.verify_token);
}

void conf_check(struct conf_reading *r)
{
    struct conf *conf = r->target.conf;
    struct stat st;

    r->target = (struct conf_target){.conf = conf};
    if (conf->database == NULL)
        conf_mistake(r, 0,
                     "no database: add database = postgresql:///NAME above the first section");
    if (conf->count == 0)
        conf_mistake(r, 0,
                     "no endpoint: add a section [endpoint NAME] with path, provider and secret");
    if (r->file != NULL && fstat(fileno(r->file), &st) == 0 && (st.st_mode & S_IROTH) != 0 &&
        conf->holds_secret)
        conf_mistake(
            r, 0, "contains a secret and is world-readable: %s",
            st.st_uid == geteuid()
                ? ADVICE("chmod 600 it", "set its mode to 600")
                : ADVICE(
                      "chmod 640 it and chgrp it to the web server's group. If the host does not "
                      "allow that, remove the file and use SetEnv DATABASE_URL and SetEnv "
                      "STRIPE_WEBHOOK_SECRET in .htaccess",
                      "give it mode 640 and the web server's group"));
    for (int i = 0; i < conf->count && r->status == ST_OK; i++) {
        r->target.endpoint = &conf->endpoints[i];
        check_endpoint(r, &conf->endpoints[i]);
        conf_note_unsigned(r, &conf->endpoints[i]);
    }
    r->target.endpoint = NULL;
    for (int i = 0; i < conf->sink_count && r->status == ST_OK; i++) {
        r->target.sink = &conf->sinks[i];
        conf_check_sink(r, &conf->sinks[i]);
    }
    r->target.sink = NULL;
}
