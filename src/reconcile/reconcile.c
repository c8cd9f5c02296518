#include "reconcile/reconcile.h"

#include "common/audience.h"
#include "conf/tenant.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

/* Reports the events that were left out, and the option that fetches them. */
static void say_left_out(const struct reconcile *r)
{
    if (r->ambiguous > 0)
        reconcile_say(
            r,
            "%" PRId64 " missing events may belong to another endpoint or program and were not "
            "fetched, such as %s: if they are this endpoint's, %s %dd %s %s",
            r->ambiguous, r->ambiguous_type, ADVICE("add --since", "on its page, fetch since"),
            reconcile_days(r->since), ADVICE("--type", "with type"), r->ambiguous_type);
    if (r->unhandled > 0)
        reconcile_say(r, "%" PRId64 " missing events have no handler and were not fetched%s",
                      r->unhandled, ADVICE(": add --all", ""));
}

static enum status run_provider(struct reconcile *r)
{
    enum status status;

    r->web = web_new();
    r->responder = responder_new();
    status = r->web == NULL || r->responder == NULL ? ST_NOMEM : reconcile_begin(r);
    if (status == ST_OK)
        status = r->provider->run(r);
    if (status == ST_OK)
        status = reconcile_record(r);
    say_left_out(r);
    reconcile_sent_free(r->sent);
    reconcile_seen_types_free(r->seen_types);
    responder_free(r->responder);
    web_free(r->web);
    buf_wipe(&r->credential);
    return status;
}

/* Returns a copy of the API's base URL without a trailing slash; NULL without memory. */
static char *base_url(const struct reconcile *r)
{
    const char *api = r->endpoint->api != NULL ? r->endpoint->api : r->provider->api;
    size_t len = strlen(api);

    return strndup(api, len - (api[len - 1] == '/'));
}

enum status reconcile(struct reconcile *r)
{
    enum status status;

    r->provider = reconcile_provider(r->endpoint);
    if (r->provider == NULL)
        return reconcile_fail(
            r, ST_USAGE,
            "reconcile does not support this endpoint's provider, only " RECONCILE_PROVIDERS);
    if (r->endpoint->has_tenants && tenant_of(r->endpoint->name) == NULL)
        return reconcile_fail(r, ST_USAGE,
                              "each tenant has its own api_key: name one, as %s/TENANT",
                              r->endpoint->name);
    if (!reconcile_configured(r->endpoint, r->error))
        return ST_CONF;
    r->api = base_url(r);
    status = r->api == NULL ? ST_NOMEM : run_provider(r);
    free(r->api);
    r->api = NULL;
    return status == ST_NOMEM ? reconcile_fail(r, status, "out of memory") : status;
}
