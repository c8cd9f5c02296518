/* The supported providers, the settings that each needs, and the steps of one run. */
#include "reconcile/reconcile.h"

#include "common/audience.h"
#include "common/text.h"
#include "conf/tenant.h"
#include "list_api.h"
#include "outbox/restore.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* RESTORE_FETCHABLE lists their names. */
static const struct reconcile_provider providers[] = {
    {"stripe", "https://api.stripe.com", .rate_limit_wait = 1, .listed_days = 30,
     .run = reconcile_stripe, .id_member = "id"},
    {"github", NULL, .rate_limit_wait = 60, .listed_days = 3, .lists_one_hook = true,
     .redelivers = true, .run = reconcile_github, .id_header = "x-github-delivery"},
    {"paddle", "https://api.paddle.com", .rate_limit_wait = 60, .listed_days = 90,
     .run = reconcile_list, .id_member = "event_id", .list = &list_paddle,
     .sandbox = "https://sandbox-api.paddle.com", .live_key = "pdl_live_",
     .sandbox_key = "pdl_sdbx_"},
    /* PayPal's specification states no retention: 30 days is an assumption. */
    {"paypal", "https://api-m.paypal.com", .rate_limit_wait = 2, .listed_days = 30,
     .run = reconcile_list, .id_member = "id", .list = &list_paypal,
     .sandbox = "https://api-m.sandbox.paypal.com", .token_path = "/v1/oauth2/token"},
    {"square", "https://connect.squareup.com", .rate_limit_wait = 2, .listed_days = 28,
     .run = reconcile_list, .id_member = "event_id", .list = &list_square,
     .sandbox = "https://connect.squareupsandbox.com"},
    {"gocardless", "https://api.gocardless.com", .rate_limit_wait = 60, .listed_days = 540,
     .run = reconcile_list, .id_member = "id", .list = &list_gocardless,
     .sandbox = "https://api-sandbox.gocardless.com", .live_key = "live_",
     .sandbox_key = "sandbox_"},
};

/* Returns NULL for an unsupported provider. */
static const struct reconcile_provider *find_provider(const struct conf_endpoint *endpoint)
{
    for (size_t i = 0; i < ARRAY_LEN(providers); i++) {
        if (strcmp(providers[i].name, endpoint->policy.scheme->provider) == 0)
            return &providers[i];
    }
    return NULL;
}

bool reconcile_supports(const struct conf_endpoint *endpoint)
{
    return text_has_word(RESTORE_FETCHABLE, endpoint->policy.scheme->provider);
}

int reconcile_listed_days_max(void)
{
    int days = 0;

    for (size_t i = 0; i < ARRAY_LEN(providers); i++) {
        if (providers[i].listed_days > days)
            days = providers[i].listed_days;
    }
    return days;
}

static bool has_prefix(const char *text, const char *prefix)
{
    return prefix != NULL && strncmp(text, prefix, strlen(prefix)) == 0;
}

bool reconcile_configured(const struct conf_endpoint *endpoint, char error[RECONCILE_ERROR_MAX])
{
    const struct reconcile_provider *p = find_provider(endpoint);
    const char *key = endpoint->api_key, *problem = "", *url = "", *api;

    if (p == NULL)
        return true;
    api = endpoint->api != NULL ? endpoint->api : p->api;
    if (api == NULL) {
        problem = "the endpoint has no api: add api = ";
        url = "https://api.github.com/repos/OWNER/REPO/hooks/ID";
    } else if (key == NULL && endpoint->has_tenants) {
        problem =
            "the tenant has no usable api_key: it must be in a private file that is not empty, named by api_key = file:/DIRECTORY/{tenant}.key";
    } else if (key == NULL) {
        problem = "the endpoint has no api_key: add api_key = file:/PATH";
    } else if (p->token_path != NULL && strchr(key, ':') == NULL) {
        problem = "api_key must be the app's credentials in the form CLIENT_ID:SECRET";
    } else if (has_prefix(key, p->sandbox_key) && has_prefix(api, p->api)) {
        problem = "api_key is a sandbox key: use a live key, or set api = ";
        url = p->sandbox;
    } else if (has_prefix(key, p->live_key) && has_prefix(api, p->sandbox)) {
        problem = "api_key is a live key, but api is the sandbox: use a sandbox key, or remove api";
    }
    snprintf(error, RECONCILE_ERROR_MAX, "%s%s", problem, url);
    return problem[0] == '\0';
}

/* Prints the notices that do not make a run incomplete. */
static void say_notices(const struct reconcile *r)
{
    if (r->unhandled > 0)
        reconcile_say(r, "%" PRId64 " missing events have no handler and were not fetched%s",
                      r->unhandled, ADVICE(": add --all", ""));
    if (r->decided > 0 && r->start_given)
        reconcile_say(r,
                      "%" PRId64 " missing events were not fetched, because an operator has "
                      "skipped them or resolved their review: to send them, %s",
                      r->decided, ADVICE("give --since and --type", "fetch with since and type"));
    if (r->missing > 0 && r->endpoint->forwards.count > 0 &&
        r->endpoint->policy.scheme->algorithm != ALGORITHM_HMAC)
        reconcile_say(r, "recovered events are forwarded unsigned, because only the provider can "
                         "sign them: a route that verifies its signature rejects them");
}

static enum status run_and_record(struct reconcile *r)
{
    TRY(reconcile_begin(r));
    TRY(reconcile_account_for(r, r->provider->run(r)));
    return reconcile_record(r);
}

static enum status run_provider(struct reconcile *r)
{
    enum status status;

    r->left_out = BUF(SIZE_MAX - 1);
    r->subjects = BUF(SIZE_MAX - 1);
    r->web = web_new();
    r->responder = responder_new();
    status = r->web == NULL || r->responder == NULL ? ST_NOMEM : run_and_record(r);
    say_notices(r);
    left_out_release(r);
    held_free(r->held);
    json_object_put(r->unhandled_types);
    buf_release(&r->subjects);
    subscriptions_free(r->webhooks);
    subscriptions_free(r->subscriptions);
    reconcile_seen_types_free(r->seen_types);
    responder_free(r->responder);
    web_free(r->web);
    buf_release(&r->credential);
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

    r->provider = find_provider(r->endpoint);
    if (r->provider == NULL)
        return reconcile_fail(
            r, ST_USAGE,
            "reconcile does not support this endpoint's provider, only " RECONCILE_PROVIDERS);
    if (r->endpoint->has_tenants && tenant_of(r->endpoint->name) == NULL)
        return reconcile_fail(r, ST_USAGE,
                              "each tenant has its own api_key: name one, as %s/TENANT",
                              r->endpoint->name);
    if (r->endpoint->rule == RULE_FRONT && !r->sends_held)
        return reconcile_fail(
            r, ST_CONF,
            "%s: nothing was sent: the front passes to the route what hookonce does not take, so a missing event may be applied already. Do not schedule reconcile for this endpoint. If the application lacks all missing events of a period, %s",
            r->endpoint->name,
            ADVICE("name it with --since and --until; --dry-run then lists them",
                   "fetch with since and until"));
    if (!reconcile_configured(r->endpoint, r->error))
        return ST_CONF;
    r->api = base_url(r);
    status = r->api == NULL ? ST_NOMEM : run_provider(r);
    free(r->api);
    r->api = NULL;
    return status == ST_NOMEM ? reconcile_fail(r, status, "out of memory") : status;
}
