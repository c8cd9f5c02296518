#include "cli/cmd.h"
#include "common/clock.h"
#include "overrides.h"
#include "sample.h"
#include "signer.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

enum { FIXED_TIME = 1767225600 /* 2026-01-01 00:00 UTC */ };

enum { URL, SECRET, ENDPOINT, ID, SET, PRINT };
static const struct cmd_option options[] = {
    [URL] = {"url", "URL", "target (default: the endpoint's URL)"},
    [SECRET] = {"secret", "SECRET", "value, env:NAME or file:PATH (default: the endpoint's)"},
    [ENDPOINT] = {"endpoint", "NAME", "endpoint to send to (default: the provider's first)"},
    [ID] = {"id", "ID", "event id; reuse one to send a duplicate (default: new)"},
    [SET] = OVERRIDES_OPTION,
    [PRINT] = {"print", NULL, "print the event instead of sending it"},
    {0},
};

/* The event to send, and the signer. */
struct trigger {
    struct signer signer;
    const char *provider, *type;
    char id[96];
    bool to_route; /* the target may be an application, which needs a key */
};

static void list_types(const char *provider)
{
    const struct sample *sample;

    for (size_t n = 0; (sample = sample_at(provider, n)) != NULL; n++) {
        for (const char *type = sample->types; *type != '\0';) {
            size_t len = strcspn(type, "|");

            if (memchr(type, '*', len) == NULL)
                printf("%.*s\n", (int)len, type);
            type += len + (type[len] != '\0');
        }
    }
}

/* Lists the event types of the provider's samples. */
static enum status trigger_list(const char *provider)
{
    if (preset_find(provider) == NULL) {
        signer_unknown(provider);
        return ST_USAGE;
    }
    if (sample_at(provider, 0) == NULL)
        return cmd_fail(ST_USAGE,
                        "no sample events for provider %s: specify a type to send a minimal event",
                        provider);
    list_types(provider);
    return ST_OK;
}

static enum status send(const struct trigger *t, const struct buf *body, bool form, const char *url)
{
    const struct scheme_signing signing = {.policy = &t->signer.policy,
                                           .body = body->data,
                                           .len = body->len,
                                           .time = clock_wall(),
                                           .id = t->id,
                                           .type = t->type,
                                           .form = form,
                                           .headers = t->signer.route_headers.data,
                                           .test = true};
    struct trial_key trial = {.name = "",
                              .subject = t->id,
                              .secrets = signer_key_secrets(&t->signer, url),
                              .conf = t->signer.conf};
    struct web *web = web_new_local(t->signer.host.address);
    enum status status;

    if (web == NULL)
        return cmd_fail(ST_NOMEM, "out of memory");
    status = signer_send(web, url, &signing, t->to_route ? &trial : NULL, t->type);
    web_free(web);
    return status;
}

static void warn_minimal(const struct trigger *t)
{
    (void)cmd_fail(
        ST_OK,
        "warning: there is no sample of %s for %s, so this event lacks the data of a real one",
        t->type, t->provider);
    if (sample_at(t->provider, 0) != NULL)
        (void)cmd_fail(ST_OK,
                       "hookonce trigger %s lists the samples, and hookonce send posts a file",
                       t->provider);
}

/* Returns the time in the event's body. With --id, a repeated event must have the same body, or it
 * would be kept as a variant. A time whose age the provider's SDK checks must still be current. */
static int64_t event_time(const struct command *c, const struct scheme *scheme)
{
    return c->value[ID] != NULL && scheme->renew == NULL ? FIXED_TIME : clock_wall();
}

/* Builds an event and sends it as the provider would or, with --print, prints it as a handler would
 * receive it. */
static enum status trigger(const struct command *c, struct trigger *t)
{
    struct scheme scheme = *t->signer.policy.scheme;
    const struct conf_endpoint *e =
        t->signer.endpoint != NULL ? t->signer.endpoint : &t->signer.conf->endpoints[0];
    bool print = c->value[PRINT] != NULL, form;
    /* With --id, a second event must be a duplicate, even if its time is a part of its id. */
    const struct sample_event event = {.provider = t->provider,
                                       .type = t->type,
                                       .id = t->id,
                                       .scheme = &scheme,
                                       .time = event_time(c, &scheme),
                                       .time_place = c->value[ID] == NULL ? e->event_time : NULL,
                                       .overrides = &c->repeated,
                                       .indented = print};
    struct buf body, url;
    enum status status;

    if (!sample_exists(t->provider, t->type))
        warn_minimal(t);
    if (print)
        scheme.each = NULL; /* handlers get no list around the event */
    status = sample_write(&event, &body, &form);
    buf_init(&url, 4096);
    if (status == ST_OK && print)
        fwrite(body.data, 1, body.len, stdout);
    else if (status == ST_OK)
        status = signer_target_url(&t->signer, c->value[URL], &url);
    if (status == ST_OK && !print)
        status = send(t, &body, form, url.data);
    buf_release(&body);
    buf_release(&url);
    return status;
}

static enum status trigger_run(struct command *c)
{
    struct trigger t = {.provider = c->args[0], .to_route = c->value[URL] != NULL};
    enum status status;

    if (c->count == 1)
        return trigger_list(c->args[0]);
    t.type = c->args[1];
    snprintf(t.id, sizeof(t.id), "sample%" PRId64 "%d", clock_wall(), (int)getpid());
    if (c->value[ID] != NULL)
        snprintf(t.id, sizeof(t.id), "%s", c->value[ID]);
    if (c->value[PRINT] != NULL && preset_find(t.provider) != NULL)
        status = signer_shape(&t.signer, t.provider);
    else
        status = signer_of(&t.signer, t.provider, c->value[SECRET], c->value[ENDPOINT], c->config);
    if (status == ST_OK)
        status = trigger(c, &t);
    signer_release(&t.signer);
    return status;
}

static enum status trigger_check(struct command *c)
{
    if (c->count == 1)
        cmd_ignored(c, "url secret endpoint id set print config", "without a TYPE");
    return c->count == 1 || c->count == 2
               ? ST_OK
               : cmd_fail(ST_USAGE, "trigger needs a provider: see hookonce trigger --help");
}

const struct cmd cmd_trigger = {
    .name = "trigger",
    .args = "PROVIDER [TYPE]",
    .summary = "send a provider's sample event to an endpoint",
    .text = "For testing handlers: the event is signed and processed like a real one.\n"
            "Without TYPE, lists the available samples. Exits with 1 if the delivery fails.",
    .options = options,
    .needs = CMD_CONFIG,
    .check = trigger_check,
    .run = trigger_run,
};
