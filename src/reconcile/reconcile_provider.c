/* The providers that reconcile supports, and the settings that each needs. */
#include "reconcile/reconcile.h"

#include "list_api.h"

#include <stdio.h>
#include <string.h>

static const struct reconcile_provider providers[] = {
    {"stripe", "https://api.stripe.com", .patience = 1, .listed_days = 30, .run = reconcile_stripe},
    {"github", NULL, .patience = 60, .listed_days = 3, .lists_one_hook = true,
     .run = reconcile_github},
    {"paddle", "https://api.paddle.com", .patience = 60, .listed_days = 90, .run = reconcile_list,
     .list = &list_paddle, .sandbox = "https://sandbox-api.paddle.com", .live_key = "pdl_live_",
     .sandbox_key = "pdl_sdbx_"},
    /* PayPal's specification states no retention: 30 days is an assumption. */
    {"paypal", "https://api-m.paypal.com", .patience = 2, .listed_days = 30, .run = reconcile_list,
     .list = &list_paypal, .sandbox = "https://api-m.sandbox.paypal.com",
     .token_path = "/v1/oauth2/token"},
    {"square", "https://connect.squareup.com", .patience = 2, .listed_days = 28,
     .run = reconcile_list, .list = &list_square, .sandbox = "https://connect.squareupsandbox.com"},
    {"gocardless", "https://api.gocardless.com", .patience = 60, .listed_days = 540,
     .run = reconcile_list, .list = &list_gocardless,
     .sandbox = "https://api-sandbox.gocardless.com", .live_key = "live_",
     .sandbox_key = "sandbox_"},
};

const struct reconcile_provider *reconcile_provider(const struct conf_endpoint *endpoint)
{
    for (size_t i = 0; i < ARRAY_LEN(providers); i++) {
        if (strcmp(providers[i].name, endpoint->policy.scheme->provider) == 0)
            return &providers[i];
    }
    return NULL;
}

bool reconcile_asks(const struct conf_endpoint *endpoint)
{
    return reconcile_provider(endpoint) != NULL;
}

static bool has_prefix(const char *text, const char *prefix)
{
    return prefix != NULL && strncmp(text, prefix, strlen(prefix)) == 0;
}

bool reconcile_configured(const struct conf_endpoint *endpoint, char error[RECONCILE_ERROR_MAX])
{
    const struct reconcile_provider *p = reconcile_provider(endpoint);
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
