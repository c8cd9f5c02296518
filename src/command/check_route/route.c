#include "route.h"

#include "command/send/sample.h"
#include "common/clock.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

enum { URL_MAX = 4096, ID_MAX = 112, TIMEOUT_MS = 60000, WAIT_MS = 1000 };

static enum status open_samples(const struct command *c, struct route *route)
{
    const struct route_options *o = &route->options;
    enum status status =
        signer_of(&route->signer, o->provider, o->secret, o->stored.endpoint, c->config);

    if (status == ST_OK)
        status = signer_target_url(&route->signer, o->stored.url, &route->url);
    if (status == ST_OK)
        route->key_secrets = signer_key_secrets(&route->signer, route->url.data);
    route->conf = route->signer.conf;
    return status;
}

enum status route_open(struct command *c, const struct route_options *options, struct route *route)
{
    enum status status;

    *route = (struct route){.options = *options, .started = clock_wall(), .web = web_multi_new()};
    buf_init(&route->url, URL_MAX);
    if (route->web == NULL)
        return cmd_fail(ST_NOMEM, "out of memory");
    if (options->stored.event_id == NULL)
        return open_samples(c, route);
    status = stored_open(c, &options->stored, &route->stored);
    route->conf = c->conf;
    route->key_secrets = route->stored.key_secrets;
    return status;
}

void route_release(struct route *route)
{
    web_multi_free(route->web);
    signer_release(&route->signer);
    buf_release(&route->url);
}

static void write_sample_id(const struct route *route, char id[ID_MAX])
{
    int len = route->options.id != NULL
                  ? snprintf(id, ID_MAX, "%.95s", route->options.id)
                  : snprintf(id, ID_MAX, "sample%" PRId64 "%d", route->started, (int)getpid());

    if (route->event > 0)
        snprintf(id + len, ID_MAX - (size_t)len, "n%d", route->event);
}

static enum status build_sample(const struct route *route, struct trial_key *trial, bool forged,
                                struct signed_call *out)
{
    char id[ID_MAX];
    struct scheme_signing signing = {.policy = &route->signer.policy,
                                     .time = clock_wall(),
                                     .id = id,
                                     .type = route->options.type,
                                     .headers = route->signer.route_headers.data,
                                     .forged = forged,
                                     .test = true};
    const struct sample_event event = {.provider = route->options.provider,
                                       .type = signing.type,
                                       .id = id,
                                       .scheme = signing.policy->scheme,
                                       .time = route->started,
                                       .overrides = route->options.overrides};
    enum status status;
    struct buf body;

    write_sample_id(route, id);
    status = sample_write(&event, &body, &signing.form);
    signing.body = body.data;
    signing.len = body.len;
    if (status == ST_OK)
        status = signer_request(route->url.data, &signing, trial, out);
    buf_release(&body);
    return status == ST_OK || status == ST_USAGE
               ? status
               : cmd_fail(status, "could not build the request: %s", status_text(status));
}

static enum status build(const struct route *route, enum route_request kind,
                         struct trial_key *trial, struct signed_call *out)
{
    static char guess[] = "not the application's secret";
    bool forged = kind == REQUEST_BAD_SIGNATURE;

    trial->rollback = kind == REQUEST_ROLLBACK || kind == REQUEST_FORGED_KEY;
    if (kind == REQUEST_FORGED_KEY)
        trial->secrets = (struct secrets){.count = 1, .of = {{guess, sizeof(guess) - 1}}};
    else if (kind != REQUEST_UNSIGNED_KEY)
        trial->secrets = route->key_secrets;
    return route->options.stored.event_id != NULL
               ? stored_request(&route->stored, trial, forged, out)
               : build_sample(route, trial, forged, out);
}

static bool says_rolled_back(const char *header)
{
    static const char word[] = "rolled-back";

    return strncasecmp(header + strspn(header, " \t"), word, strlen(word)) == 0;
}

static enum status read_reply(const struct route *route, const struct signed_call *request,
                              struct web_response *response, const char *key, struct reply *reply)
{
    char line[EXCERPT_MAX];

    if (response->code == 0)
        return cmd_fail(ST_REFUSED, "the route did not respond: %s", response->error);
    if (trial_key_met_endpoint(response))
        return cmd_fail(ST_REFUSED, "hookonce itself responded: use the application's URL");
    *reply = (struct reply){.code = response->code,
                            .success = conf_sink_succeeds(&route->stored.target, response->code),
                            .echo = forward_key_echo(key, response->applied),
                            .rolled_back = says_rolled_back(response->trial),
                            .sdk = sdk_report_parse(response->library)};
    signed_call_quote(request, response, line);
    snprintf(reply->text, sizeof(reply->text), "HTTP %d%s%s", reply->code,
             line[0] != '\0' ? ": " : "", line);
    return ST_OK;
}

static enum status post(const struct route *route, const struct signed_call *request,
                        const char *key, int count, struct reply *replies)
{
    const struct web_call call = signed_call_web(request, TIMEOUT_MS);
    struct web_transfer *transfers[ROUTE_AT_ONCE_MAX] = {NULL};
    enum status status = ST_OK;

    for (int i = 0; i < count && status == ST_OK; i++) {
        transfers[i] = web_multi_start(route->web, &call);
        if (transfers[i] == NULL)
            status = cmd_fail(ST_NOMEM, "out of memory");
    }
    for (int i = 0; i < count && status == ST_OK; i++) {
        while (web_transfer_response(transfers[i]) == NULL)
            web_multi_wait(route->web, NULL, 0, WAIT_MS);
        status = read_reply(route, request, web_transfer_response(transfers[i]), key, &replies[i]);
    }
    for (int i = 0; i < count; i++)
        web_transfer_free(transfers[i]);
    return status;
}

enum status route_send(struct route *route, enum route_request kind, int count,
                       struct reply *replies)
{
    char subject[32];
    struct trial_key trial = {.subject = subject, .conf = route->conf};
    struct signed_call request;
    enum status status;

    snprintf(subject, sizeof(subject), "%d.%d", route->event, route->key);
    signed_call_init(&request);
    status = build(route, kind, &trial, &request);
    if (status == ST_OK)
        status = post(route, &request, trial.key, count, replies);
    signed_call_release(&request);
    return status;
}
