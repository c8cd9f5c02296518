/* Validates a configuration after all lines are parsed, completes each endpoint and reads its
 * secrets. */
#include "common/audience.h"
#include "common/url.h"
#include "conf/tenant.h"
#include "conf_keys.h"
#include "http/loopback.h"
#include "provider/credential.h"
#include "provider/elements.h"
#include "provider/gateway.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <sys/stat.h>
#include <unistd.h>

/* Signature schemes that the configuration describes (provider = hmac, and most presets). */

enum { TOLERANCE_DEFAULT = 300 };

/* If the endpoint's path ends with {secret}, the provider authenticates by that secret alone. Sets
 * up the scheme for this, and rejects keys that describe a signature. */
static void apply_secret_in_path(struct conf_reader *r, struct conf_endpoint *e)
{
    if (conf_secret_offset(e->path) == 0)
        return;
    if (e->own.signature != NULL || (conf_given(e, "signed") && !scheme_sends_secret(&e->own)))
        conf_error(r, e->line,
                   "endpoint \"%s\" has its secret in the path: remove either %s, or header, "
                   "signature and signed",
                   e->name, SCHEME_SECRET_PART);
    e->own.signature = "path";
    e->own.signed_text = SIGNED_NONE;
}

/* Checks the keys for the challenge with which a provider verifies the endpoint's URL. */
static void check_challenge(struct conf_reader *r, const struct conf_endpoint *e)
{
    const char *challenge = e->own.challenge, *response = e->own.challenge_response;
    bool verified = challenge != NULL && strncmp(challenge, "body:", 5) == 0;

    if (e->written_token.count > 0 &&
        (challenge == NULL || strcmp(challenge, "query:hub.challenge") != 0))
        conf_error(
            r, e->line,
            "endpoint \"%s\" has a verify_token, which requires challenge = query:hub.challenge",
            e->name);
    if (response != NULL && strstr(response, "{hmac}") != NULL &&
        (!verified || scheme_sends_secret(&e->own) || e->own.algorithm != ALGORITHM_HMAC))
        conf_error(r, e->line,
                   "endpoint \"%s\": {hmac} requires an HMAC-signed challenge: otherwise anyone "
                   "could obtain a signature for any text",
                   e->name);
}

/* Returns whether an id rule can yield a different value for each element of a list. */
static bool distinguishes_elements(const char *place)
{
    const char *next = place;
    size_t len;

    for (; place != NULL; place = next) {
        next = scheme_joined(place, &len);
        if (strncmp(place, "body:", 5) == 0 || strncmp(place, "digest", 6) == 0 ||
            strncmp(place, "content", 7) == 0 || strncmp(place, "delivery", 8) == 0)
            return true;
    }
    return false;
}

/* Checks the key "each", which makes every element of a list an event. */
static void check_each(struct conf_reader *r, const struct conf_endpoint *e)
{
    const struct scheme *scheme = e->policy.scheme;

    if (scheme->whole_list != NULL && scheme->protocol == PROTOCOL_CLOUDEVENTS)
        conf_error(r, conf_line_of(e, "each"),
                   "each = off cannot be used with CloudEvents, whose id may be outside the body: "
                   "remove it");
    if (scheme->each == NULL)
        return;
    if (!scheme_signs(scheme, "{body}") && !scheme_signs(scheme, "{form}") &&
        !scheme_sends_secret(scheme) && elements_signature_path(scheme) == NULL)
        conf_error(r, e->line,
                   "endpoint \"%s\": not all elements are signed, so the key each cannot be used",
                   e->name);
    for (int i = 0; i < SCHEME_PLACES && e->own.id[i].where != NULL; i++) {
        if (!distinguishes_elements(e->own.id[i].where))
            conf_error(
                r, e->line,
                "endpoint \"%s\": all elements would have the same id: use an id from the body",
                e->name);
    }
}

/* Warns about a signature that covers no part of the body. This is not an error, because some
 * providers, such as Mercado Pago, sign that way. */
static void note_unsigned_body(struct conf_reader *r, const struct conf_endpoint *e)
{
    const struct scheme *own = &e->own;

    if (e->preset != NULL || scheme_sends_secret(own) || scheme_signs(own, "{body") ||
        scheme_signs(own, "{form}") || scheme_signs(own, "{crc32}"))
        return;
    if (own->jwt.on)
        conf_note(r, conf_line_of(e, "algorithm"),
                  "the JWT does not cover the body: a captured token is valid for any body. If a "
                  "claim holds the body's digest, add claim = NAME {sha256}");
    else
        conf_note(r, conf_line_of(e, "signed"),
                  "signed does not cover the body: a captured signature is valid for any body. "
                  "Add {body}; if the provider does not sign it, confirm events through its "
                  "API before acting on them");
}

static const char *first_header(const struct scheme_place *rules)
{
    for (int i = 0; i < SCHEME_PLACES && rules[i].where != NULL; i++) {
        if (strncmp(rules[i].where, "header:", 7) == 0)
            return rules[i].where + 7;
    }
    return NULL;
}

/* Returns the first header among a scheme's id rules, or else among the previous ones; or NULL. */
static const char *first_id_header(const struct scheme *scheme)
{
    const char *header = first_header(scheme->id);

    return header != NULL ? header : first_header(scheme->older_id);
}

/* Returns the header that {id} stands for, or NULL. A preset's signature goes on covering the
 * preset's header when the file replaces the id. */
static const char *signed_id_header(const struct conf_endpoint *e)
{
    const int preset = conf_line_of(e, "provider");
    const char *header = first_id_header(&e->former);

    if (header != NULL && conf_line_of(e, "signed") == preset &&
        conf_line_of(e, "header") == preset)
        return header;
    return first_id_header(&e->own);
}

/* Validates and completes a signature scheme that the configuration describes. */
static void check_custom_scheme(struct conf_reader *r, struct conf_endpoint *e)
{
    struct scheme *own = &e->own;
    const char *id = own->id[0].where;
    bool timed = own->timestamp != NULL;

    own->gateway = e->preset == NULL ? NULL : gateway_find(e->preset->name);
    if (own->gateway != NULL)
        own->form = own->gateway->form;
    conf_check_jwt(r, e);
    apply_secret_in_path(r, e);
    if (own->signature == NULL)
        conf_error(r, e->line,
                   "endpoint \"%s\" has no header: add header = X-Signature, the name of the "
                   "header that holds the signature",
                   e->name);
    if (scheme_sends_secret(own) && own->algorithm != ALGORITHM_HMAC)
        conf_error(r, e->line,
                   "endpoint \"%s\": signed = none requires a shared secret, not a public key",
                   e->name);
    if (scheme_sends_secret(own) && !conf_given(e, "encoding"))
        own->encoding = ENCODE_TEXT;
    if (id == NULL)
        conf_error(r, e->line,
                   "endpoint \"%s\" has no id: add id = header:NAME or body:PATH to "
                   "locate the event id. If there is none, write id = delivery for a sender that "
                   "never retries, or else id = digest with recurring = * and a duplicate_window",
                   e->name);
    if (own->type[0].where == NULL)
        conf_error(r, e->line,
                   "endpoint \"%s\" has no type: add type = header:NAME, body:PATH or is:TEXT "
                   "to locate the event type",
                   e->name);
    if (!own->jwt.on && scheme_signs(own, "{time}") != timed)
        conf_error(
            r, e->line,
            timed ? "endpoint \"%s\": the timestamp must be signed: add {time} to signed, or "
                    "remove timestamp"
                  : "endpoint \"%s\": signed contains {time}: add timestamp = NAME, the header "
                    "that holds it",
            e->name);
    if (scheme_signs(own, "{id}") && id != NULL && signed_id_header(e) == NULL)
        conf_error(r, e->line,
                   "endpoint \"%s\": signed contains {id}: add id = header:NAME, the header "
                   "that holds it",
                   e->name);
    check_challenge(r, e);
    check_each(r, e);
    note_unsigned_body(r, e);
    conf_check_custom(r, e);
    own->id_header = scheme_signs(own, "{id}") ? signed_id_header(e) : NULL;
    own->tolerance = timed || own->jwt.on ? TOLERANCE_DEFAULT : 0;
    if (scheme_time_element(own) != NULL && own->separator == '\0')
        own->separator = ',';
}

/* Endpoints whose path has {tenant}. No setting may let one tenant act as another. */

/* Returns whether a value has one of the permitted forms, in which {tenant} follows a slash and is
 * followed by a dot, a slash or nothing. A tenant's name contains neither, so two tenants can never
 * share a file. */
static bool is_tenant_file(const char *written)
{
    const char *part = strstr(written, CONF_TENANT_PART), *rest;
    char path[CONF_PATH_MAX];

    if (part == NULL || !conf_tenant_file(written, "x", path))
        return false;
    rest = part + strlen(CONF_TENANT_PART);
    return part[-1] == '/' && strchr("./", *rest) != NULL && !tenant_named_in(rest) &&
           strstr(rest, "/..") == NULL;
}

static void check_tenant_file(struct conf_reader *r, const char *key,
                              const struct conf_secrets *written)
{
    if (written->count > 0 && !is_tenant_file(written->of[0].text))
        conf_key_error(r, key, written->of[0].line,
                       "%s must name a file for each tenant: write file:/DIRECTORY/{tenant}, "
                       "file:/DIRECTORY/{tenant}.SUFFIX or file:/DIRECTORY/{tenant}/FILE",
                       key);
    if (written->count > 1)
        conf_key_error(r, key, written->of[1].line,
                       "%s may be given only once with {tenant}: to rotate a tenant's secret, put "
                       "both in its file, one on each line",
                       key);
}

static void check_overlap(struct conf_reader *r, const struct conf_endpoint *e)
{
    const struct conf *conf = r->target.conf;

    for (const struct conf_endpoint *o = conf->endpoints; o < conf->endpoints + conf->count; o++) {
        if (conf_has_path(o) && !conf_same_path(o->path, e->path) &&
            conf_path_matches(o->path, e->path, NULL) && conf_path_matches(e->path, o->path, NULL))
            conf_error(r, e->line,
                       "endpoint \"%s\" matches the same paths as endpoint \"%s\": add a fixed "
                       "segment to one",
                       e->name, o->name);
    }
}

/* Rejects {tenant} in the secret of an endpoint without tenants. A file that is literally named so
 * would otherwise become the secret for everybody. */
static void check_without_tenants(struct conf_reader *r, const struct conf_endpoint *e)
{
    for (int i = 0; i < e->written.count; i++) {
        if (tenant_named_in(e->written.of[i].text) && conf_file_of(e->written.of[i].text) != NULL)
            conf_error(r, e->written.of[i].line,
                       "secret has {tenant}, but path has not: write path = /webhooks/{tenant}");
    }
}

void conf_find_tenants(struct conf *conf)
{
    for (int i = 0; i < conf->count; i++)
        conf->endpoints[i].has_tenants = tenant_named_in(conf->endpoints[i].path);
}

/* Validates the keys that depend on whether an endpoint has tenants. */
static void check_tenants(struct conf_reader *r, struct conf_endpoint *e)
{
    if (!e->has_tenants) {
        check_without_tenants(r, e);
        return;
    }
    check_overlap(r, e);
    check_tenant_file(r, "secret", &e->written);
    if (e->rotation.written.count > 0)
        conf_key_error(r, "old_secret", e->rotation.written.of[0].line,
                       "old_secret cannot be used with {tenant}: to rotate a tenant's secret, put "
                       "both in its file, one on each line");
    check_tenant_file(r, "api_key", &e->written_key);
    if (conf_is_per_tenant(&e->written_token))
        check_tenant_file(r, "verify_token", &e->written_token);
    if (conf_is_per_tenant(&e->written_certificate))
        conf_error(r, conf_line_of(e, "certificate"),
                   "certificate is the provider's, and the same for all tenants: remove {tenant}");
    if (e->written_url != NULL && !tenant_named_in(e->written_url))
        conf_error(r, conf_line_of(e, "url"),
                   "url must contain {tenant}, because each tenant has its own URL");
    if (conf_given(e, "builtin_handlers") && e->builtin_handlers)
        conf_error(r, conf_line_of(e, "builtin_handlers"),
                   "builtin_handlers cannot be on with {tenant}, because all tenants would share "
                   "one ledger: bind a function instead (see the guide Tenants)");
    e->builtin_handlers = false;
}

/* Checks that apply to every endpoint. */

/* Appends the providers that accept a key: "a, b or c". */
static void list_providers_with_key(const char *key, struct buf *out)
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

static int count_rules(const struct scheme_place *rules)
{
    int count = 0;

    while (count < SCHEME_PLACES && rules[count].where != NULL)
        count++;
    return count;
}

/* Puts the lines of a key for ids before those of a built-in scheme. */
static void add_id_rules(struct conf_reader *r, const struct conf_endpoint *e, const char *key,
                         const struct scheme_place *rules, struct scheme *row)
{
    const int count = count_rules(rules), room = SCHEME_PLACES - count_rules(row->id);

    if (count > room)
        conf_error(r, conf_line_of(e, key), "%s is given too often: the limit for %s is %d", key,
                   row->provider, room);
    if (count == 0 || count > room)
        return;
    memmove(row->id + count, row->id, (size_t)(SCHEME_PLACES - count) * sizeof(*rules));
    memcpy(row->id, rules, (size_t)count * sizeof(*rules));
    row->added_ids = count;
    row->whole_ids += count;
    row->id_may_be_number = true;
}

/* Applies the keys "id" and "previous_id" to the copy of a built-in scheme. */
static void override_id(struct conf_reader *r, struct conf_endpoint *e)
{
    e->former = e->row;
    add_id_rules(r, e, "previous_id", e->own.older_id, &e->former);
    add_id_rules(r, e, "id", e->own.id, &e->row);
    memset(e->row.older_id, 0, sizeof(e->row.older_id));
    e->row.former = &e->former;
    e->policy.scheme = &e->row;
    check_each(r, e);
}

/* Completes the former scheme of a preset whose id the file replaces. conf_apply_presets has put
 * the preset's rules there. Stored events have its ids, so they are the default of previous_id. */
static void keep_preset_id(struct conf_endpoint *e)
{
    struct scheme former = e->own;

    memcpy(former.id, e->former.id, sizeof(former.id));
    memcpy(former.older_id, e->former.older_id, sizeof(former.older_id));
    former.whole_ids = 0;
    e->former = former;
    e->own.former = &e->former;
}

/* Applies the few keys that may override a built-in scheme (scheme_table.c) to a copy of it, and
 * what its preset says about copies. */
static void override_row(struct conf_reader *r, struct conf_endpoint *e)
{
    const struct scheme *scheme = e->policy.scheme;

    if (!conf_given(e, "unique_id"))
        e->own.unique_id = scheme->unique_id;
    if (!conf_given(e, "retry_changes"))
        e->own.retry_changes = scheme->retry_changes;
    e->row = *scheme;
    e->row.unique_id = e->own.unique_id;
    e->row.retry_changes = e->own.retry_changes;
    e->row.recipient = e->own.recipient;
    e->row.shared_id = e->own.shared_id;
    if (conf_given(e, "type"))
        memcpy(e->row.type, e->own.type, sizeof(e->row.type));
    if (conf_given(e, "type") || conf_given(e, "unique_id") || conf_given(e, "retry_changes") ||
        e->row.recipient != NULL || e->row.shared_id != NULL)
        e->policy.scheme = &e->row;
    if (conf_given(e, "id") || conf_given(e, "previous_id"))
        override_id(r, e);
}

/* Rejects signature keys that the provider's scheme does not accept, and applies the others. */
static void check_scheme_keys(struct conf_reader *r, struct conf_endpoint *e)
{
    const struct scheme *scheme = e->policy.scheme;
    const struct conf_key *key;

    for (size_t n = 0; (key = conf_key_at(n)) != NULL; n++) {
        SCOPED(buf) providers = BUF(1024);

        if (key->of != OF_HMAC || e->lines[n] == 0 || scheme_takes(scheme, key->name))
            continue;
        list_providers_with_key(key->name, &providers);
        conf_error(r, e->lines[n], "%s applies only to provider %s, not to %s: remove it",
                   key->name, providers.data == NULL ? "hmac" : providers.data, scheme->provider);
    }
    if (scheme != &e->own)
        override_row(r, e);
    else if (e->former.id[0].where != NULL && !conf_given(e, "previous_id"))
        keep_preset_id(e);
}

/* Rejects keys that have no effect for the provider, which are probably mistakes. */
static void check_applicable_keys(struct conf_reader *r, const struct conf_endpoint *e)
{
    const struct scheme *scheme = e->policy.scheme;

    if (scheme != &e->own && conf_secret_offset(e->path) > 0)
        conf_error(r, e->line,
                   "endpoint \"%s\" has %s in its path, but %s uses signatures: remove it", e->name,
                   SCHEME_SECRET_PART, scheme->provider);
    if (scheme->each != NULL && conf_reports_failure(e))
        conf_error(r, e->line,
                   "endpoint \"%s\": in mode %s one failing element would block all others: "
                   "use mode = auto",
                   e->name, e->mode == MODE_SYNC ? "sync" : "both");
    if (e->policy.tolerance > 0 && scheme_tolerance(scheme) == 0)
        conf_error(r, e->line,
                   "endpoint \"%s\" has a tolerance, but %s does not sign a timestamp: remove it",
                   e->name, scheme->provider);
    if (!scheme->has_stripe_fields && (e->livemode >= 0 || strcmp(e->account, "none") != 0))
        conf_error(r, e->line,
                   "endpoint \"%s\": livemode and account apply only to Stripe: remove them",
                   e->name);
}

/* Resolves an optional literal, env:NAME or file:PATH into *to, up to the first character in
 * ends. */
static void read_value(struct conf_reader *r, const char *key, const struct conf_secrets *written,
                       const char *ends, const char **to)
{
    char text[SCHEME_SECRET_MAX + 1];

    if (written->count == 0 || !conf_reader_ok(r) || !conf_key_ok(r, key))
        return;
    if (conf_resolve(r, key, &written->of[0], text, sizeof(text))) {
        text[strcspn(text, ends)] = '\0';
        if (text[0] == '\0')
            conf_key_error(r, key, written->of[0].line, "%s is empty", key);
        else
            *to = conf_keep(r->target.conf, text);
    }
    explicit_bzero(text, sizeof(text));
}

/* Checks that the required keys are set, and that the path is unique. */
static void check_required_keys(struct conf_reader *r, const struct conf_endpoint *e)
{
    const struct conf_endpoint *other;

    if (e->path == NULL)
        conf_error(r, e->line, "endpoint \"%s\" has no path: add path = /webhooks/%s", e->name,
                   e->name);
    if (e->policy.scheme == NULL)
        conf_error(r, e->line, "endpoint \"%s\" has no provider: add provider = stripe", e->name);
    if (e->written.count == 0 && e->preset != NULL && e->preset->prompt != NULL && e->own.jwt.on &&
        scheme_signs(&e->own, CLAIM_SECRET))
        conf_error(r, e->line, "endpoint \"%s\" has no secret: add secret = VALUE, the %s", e->name,
                   e->preset->prompt);
    if (e->written.count == 0 && scheme_needs_secret(&e->own))
        conf_error(r, e->line,
                   "endpoint \"%s\" has no secret: add secret = file:/PATH with the provider's %s",
                   e->name, credential_name(e->policy.scheme));
    other = e->path == NULL ? e : conf_route(r->target.conf, e->path);
    if (other != e)
        conf_error(r, e->line,
                   "endpoint \"%s\" has the same path as endpoint \"%s\": paths must be unique",
                   e->name, other->name);
}

/* Returns the host from which to fetch certificates instead of the provider's, or NULL. The key
 * "api" names it, unless it is one of PayPal's api-m hosts: those only select live or sandbox for
 * reconcile, while requests refer to certificates on the api hosts. */
static const char *certificate_host(const struct conf_endpoint *e)
{
    const struct scheme_certificate *c = e->policy.scheme->certificate;

    if (c == NULL || e->api == NULL)
        return e->own.jwt.on ? e->api : NULL;
    for (const char *const *host = c->hosts; host != NULL && *host != NULL; host++) {
        if (strstr(*host, "//api-m.") != NULL && strncmp(e->api, *host, strlen(*host)) == 0)
            return NULL;
    }
    return e->api;
}

/* A fetched certificate is trusted because of the host that served it. So a host that replaces
 * PayPal's must prove its name, unless it is this machine. */
static void require_safe_certificate_host(struct conf_reader *r, const struct conf_endpoint *e)
{
    const struct scheme_certificate *c = e->policy.scheme->certificate;
    char host[URL_HOST_MAX];

    if (c == NULL || c->hosts == NULL || e->policy.api == NULL || conf_given(e, "certificate"))
        return;
    if (strncasecmp(e->policy.api, "https://", strlen("https://")) != 0 &&
        !loopback_is_host(url_host(e->policy.api, host)))
        conf_error(r, conf_line_of(e, "api"),
                   "api must begin with https://, because the certificate that verifies events is "
                   "fetched from that host");
}

/* A provider that sends nothing but an id needs its API for receiving too. An error in api_key may
 * have been found before the provider was known. */
static void require_api_key(struct conf_reader *r, struct conf_endpoint *e)
{
    if (e->wrong == NULL)
        e->wrong = e->api_error;
    if (e->written_key.count == 0)
        conf_error(
            r, e->line,
            "endpoint \"%s\" has no api_key, and %s sends only an id: add api_key = file:/PATH",
            e->name, e->policy.scheme->provider);
}

/* Telegram allows no colon in a secret_token, and every bot's token has one. This is not an error,
 * because another of the endpoint's secrets may be the right one. */
static void note_bot_token(struct conf_reader *r, const struct conf_endpoint *e)
{
    const struct secrets *secrets = &e->policy.secrets;
    const char *place = e->policy.scheme->signature;

    if (place == NULL || strcasecmp(place, "header:X-Telegram-Bot-Api-Secret-Token") != 0)
        return;
    for (int i = 0; i < secrets->count; i++) {
        if (memchr(secrets->of[i].text, ':', secrets->of[i].len) != NULL)
            conf_note(
                r, conf_line_of(e, "secret"),
                "a secret has a colon, like the bot's token, and Telegram never sends that: use the secret_token that you give to setWebhook");
    }
}

static void read_secrets(struct conf_reader *r, struct conf_endpoint *e)
{
    const bool needs_secrets = r->lookup->need == CONF_ALL_SECRETS ||
                               (r->lookup->need == CONF_SINKS_SECRETS && e->forwards.count > 0);

    if (needs_secrets)
        conf_read_secrets(r, "endpoint", e->name, &e->written, &e->policy);
    conf_read_rotation(r, e, needs_secrets);
    note_bot_token(r, e);
    if (r->lookup->need == CONF_ALL_SECRETS)
        read_value(r, "api_key", &e->written_key, " \t\r\n", &e->api_key);
    if (conf_needs_api_key(e))
        e->policy.api_key = e->api_key;
}

static void check_endpoint(struct conf_reader *r, struct conf_endpoint *e)
{
    check_required_keys(r, e);
    check_tenants(r, e);
    if (!conf_reader_ok(r))
        return;
    if (e->policy.scheme == &e->own)
        check_custom_scheme(r, e);
    check_scheme_keys(r, e);
    conf_apply_defaults(e);
    conf_check_url(r, e);
    check_applicable_keys(r, e);
    conf_check_reply(r, e);
    /* Events are queued despite the error. A part of the paths would let related ones overlap. */
    if (e->send_error != NULL)
        e->related = NULL;
    if (conf_needs_api_key(e))
        require_api_key(r, e);
    if (!e->has_tenants)
        read_secrets(r, e);
    if (r->lookup->need != CONF_ALL_SECRETS)
        return;
    e->policy.api = certificate_host(e);
    require_safe_certificate_host(r, e);
    conf_read_certificate(r, e);
    conf_read_public_keys(r, e);
    if (conf_needs_api_key(e))
        e->policy.api = e->api;
    if (!e->has_tenants || !conf_is_per_tenant(&e->written_token))
        read_value(r, "verify_token", &e->written_token, "\r\n", &e->policy.verify_token);
}

/* Returns whether the file itself has an endpoint's secret. A public key there is harmless, unless
 * anybody can replace it. */
static bool exposes_endpoint_secret(const struct conf *conf, const struct stat *st)
{
    for (const struct conf_endpoint *e = conf->endpoints; e < conf->endpoints + conf->count; e++) {
        for (int i = 0; i < e->written.count; i++) {
            const char *text = e->written.of[i].text;

            if (!conf_is_reference(text) &&
                conf_mode_problem(st, conf_secret_holds(e->policy.scheme), text) != NULL)
                return true;
        }
    }
    return false;
}

static void note_sandbox(struct conf_reader *r)
{
    const struct conf *conf = r->target.conf;

    if (!conf->confine)
        conf_note(r, conf->lines[conf_key_find(CONF_GLOBAL, "confine")],
                  "the responder runs without its sandbox, because this line turns it off");
    else if (conf_responder_runs_programs(conf, false))
        conf_note(
            r, conf->alerts.lines[conf_key_find(CONF_ALERTS, "via_healthz")],
            "the responder runs without its sandbox, because via_healthz makes it run sendmail or a command. To keep the sandbox, send alerts from cron, or by smtp or webhook");
    else if (conf_responder_runs_programs(conf, true))
        conf_note(
            r, conf->lines[conf_key_find(CONF_GLOBAL, "drain")],
            "except in hookonce's systemd unit, the responder runs without its sandbox, because drain makes it run a command. To keep the sandbox, set drain = off, and send from cron or hookonce dispatch");
}

/* A shared host may run the responder as a user with whom the file's owner can share no group. */
static void report_exposed(struct conf_reader *r, const struct stat *st)
{
    const bool may_lack_group = st->st_uid != 0 && geteuid() != 0 && st->st_uid != geteuid();
    char advice[CONF_ADVICE_MAX];

    conf_error(r, 0, "contains a secret and is world-readable: %s%s",
               conf_mode_advice(r, st, advice),
               may_lack_group && audience_get() == AUDIENCE_TERMINAL
                   ? ". If the host does not allow that, remove the file and use SetEnv "
                     "DATABASE_URL and SetEnv STRIPE_WEBHOOK_SECRET in .htaccess"
                   : "");
}

static void check_endpoints(struct conf_reader *r)
{
    struct conf *conf = r->target.conf;

    for (int i = 0; i < conf->count && r->status == ST_OK; i++) {
        r->target.endpoint = &conf->endpoints[i];
        check_endpoint(r, &conf->endpoints[i]);
        conf_note_requests(r, &conf->endpoints[i]);
    }
    r->target.endpoint = NULL;
}

static void check_sinks(struct conf_reader *r)
{
    struct conf *conf = r->target.conf;

    for (int i = 0; i < conf->sink_count && r->status == ST_OK; i++) {
        r->target.sink = &conf->sinks[i];
        conf_check_sink(r, &conf->sinks[i]);
    }
    r->target.sink = NULL;
}

void conf_check(struct conf_reader *r)
{
    struct conf *conf = r->target.conf;
    struct stat st;

    r->target = (struct conf_target){.conf = conf};
    if (conf->database == NULL)
        conf_error(r, 0, "no database: add database = postgresql:///NAME above the first section");
    if (conf->count == 0)
        conf_error(r, 0,
                   "no endpoint: add a section [endpoint NAME] with path, provider and secret");
    if (conf->errors[JOB_RETRY] != NULL)
        conf->handler_attempts = CONF_ATTEMPTS_MAX;
    note_sandbox(r);
    if (r->file != NULL && fstat(fileno(r->file), &st) == 0 && (st.st_mode & S_IROTH) != 0 &&
        (conf->holds_secret || exposes_endpoint_secret(conf, &st)))
        report_exposed(r, &st);
    check_endpoints(r);
    check_sinks(r);
    if (r->status == ST_OK)
        conf_check_fronts(conf);
}
