#include "stored.h"

#include "conf/tenant.h"
#include "outbox/forward_request.h"
#include "outbox/sink_request.h"
#include "signer.h"

#include <stdio.h>
#include <string.h>

enum { DB_SECONDS = 30, TIMEOUT_MS = 300000 /* allows for a breakpoint */, RESPONSE_MAX = 65536 };

static enum status copy_sink(const struct conf *conf, const char *name, struct conf_sink *out)
{
    for (const struct conf_sink *s = conf->sinks; s < conf->sinks + conf->sink_count; s++) {
        if (strcmp(s->name, name) != 0)
            continue;
        if (s->wrong != NULL)
            return cmd_fail(ST_CONF, "sink %s is misconfigured: see hookonce config", name);
        *out = *s;
    }
    if (out->forwarded == NULL || out->type != SINK_HTTP)
        return cmd_fail(ST_USAGE, "no endpoint forwards to an http sink %s: see hookonce config",
                        name);
    return ST_OK;
}

/* Describes the target as a sink. Its endpoint stays NULL unless an option selects one. */
static enum status choose_target(struct conf *conf, const struct stored_options *o,
                                 struct conf_sink *target)
{
    enum status status = o->sink != NULL ? copy_sink(conf, o->sink, target) : ST_OK;

    if (status != ST_OK)
        return status;
    if (o->url != NULL)
        target->policy.url = o->url;
    if (o->endpoint != NULL &&
        (target->forwarded == NULL || tenant_same_section(o->endpoint, target->forwarded->name))) {
        target->forwarded = tenant_endpoint(conf, o->endpoint);
        if (target->forwarded == NULL)
            return cmd_fail(ST_USAGE, "the configuration has no endpoint %s", o->endpoint);
    }
    return target->forwarded != NULL ? signer_check(target->forwarded) : ST_OK;
}

/* Finds the only endpoint that has the event; *found stays NULL if none has. A tenant must be
 * named, because any tenant can send any id. */
static enum status find_endpoint(const struct command *c, const char *id,
                                 const struct conf_endpoint **found)
{
    const struct conf_endpoint *section = NULL;

    for (int i = 0; i < c->conf->count; i++) {
        const struct conf_endpoint *e = &c->conf->endpoints[i];
        struct signed_request request = {0};
        enum status status = e->wrong != NULL || e->has_tenants
                                 ? ST_REFUSED
                                 : forward_request(c->db, e, id, NULL, &request);

        signed_request_release(&request);
        if (e->wrong == NULL && e->has_tenants)
            section = e;
        if (status == ST_REFUSED)
            continue;
        if (status != ST_OK)
            return cmd_db_fail(c->db, status);
        if (*found != NULL)
            return cmd_fail(ST_USAGE, "endpoints %s and %s both have an event %s: use --endpoint",
                            (*found)->name, e->name, id);
        *found = e;
    }
    return *found == NULL && section != NULL ? signer_check(section) : ST_OK;
}

static enum status build_request(struct db *db, const struct conf_sink *target, const char *id,
                                 struct signed_request *out)
{
    const struct conf_endpoint *e = target->forwarded;
    enum status status =
        e == NULL ? ST_REFUSED : forward_request(db, e, id, target->policy.url, out);

    if (status == ST_REFUSED)
        return cmd_fail(status,
                        "event %s was not found, or was purged or erased: see hookonce list", id);
    if (status != ST_OK)
        return cmd_db_fail(db, status);
    if (!resign_possible(&e->policy) && target->policy.secrets.count == 0)
        (void)cmd_fail(ST_OK,
                       "events from %s cannot be re-signed, so the route may reject this one",
                       e->policy.scheme->provider);
    return ST_OK;
}

static enum status call_target(const struct conf_sink *target, const struct web_call *call,
                               const char *id)
{
    struct web *web = web_new();
    struct web_response answer = {0};
    enum status status;

    if (web == NULL)
        return cmd_fail(ST_NOMEM, "out of memory");
    status = web_call(web, call, &answer);
    if (status == ST_OK) {
        printf("%d %s %s\n", answer.code, signer_answer(&answer), id);
        status = conf_sink_succeeds(target, answer.code) ? ST_OK : ST_REFUSED;
    } else {
        (void)cmd_fail(status, "could not send %s: %s", id, answer.error);
    }
    buf_release(&answer.body);
    web_free(web);
    return status;
}

static enum status post(const struct conf_sink *target, const struct signed_request *event,
                        const char *id)
{
    const struct conf_endpoint *e = target->forwarded;
    const struct sink_message message = {.id = id,
                                         .event_id = id,
                                         .tenant = e != NULL ? tenant_of(e->name) : NULL,
                                         .token = "0",
                                         .body = event->body.len > 0 ? event->body.data : "",
                                         .len = event->body.len,
                                         .headers = event->headers.data,
                                         .query = event->query.data};
    struct sink_request request;
    enum status status = sink_request_init(&request, target, &message);
    const struct web_call call = {.url = request.url.data,
                                  .headers = request.headers.data,
                                  .body = message.body,
                                  .len = message.len,
                                  .timeout_ms = TIMEOUT_MS,
                                  .response_max = RESPONSE_MAX};

    status = status == ST_OK
                 ? call_target(target, &call, id)
                 : cmd_fail(status, "could not build the request: %s", status_text(status));
    sink_request_release(&request);
    return status;
}

enum status stored_send(struct command *c, const struct stored_options *options)
{
    struct conf_sink target = {0};
    struct signed_request request = {0};
    enum status status = cmd_conf(c->config, CONF_ALL_SECRETS, &c->conf);

    if (status == ST_OK)
        status = choose_target(c->conf, options, &target);
    if (status == ST_OK)
        status = cmd_db(c->conf, NULL, DB_SECONDS, &c->db);
    if (status == ST_OK && target.forwarded == NULL)
        status = find_endpoint(c, options->event_id, &target.forwarded);
    if (status == ST_OK)
        status = build_request(c->db, &target, options->event_id, &request);
    if (status == ST_OK)
        status = post(&target, &request, options->event_id);
    signed_request_release(&request);
    return status;
}
