/* Fills in how deliveries are taken and answered where the file does not say: from the provider's
 * row. */
#include "conf_keys.h"

enum {
    BODY_MAX = 1 << 20,
    PATIENCE_MS = 10000, /* where neither file nor row says how long the provider waits */
    BUDGET_MS = 5000,    /* the longest budget */
    ONCE_MS = 8000,      /* the longest budget when the provider never repeats a delivery */
    DEADLINE_MS = 4000,
    RECORD_MS = 1000, /* kept from the budget, to record a receipt whose effect took too long */
};

static int smaller(int a, int b)
{
    return a < b ? a : b;
}

/* Sets the budget to four fifths of the provider's patience at the most: the rest is for the
 * network. */
static void settle_times(struct conf_endpoint *e)
{
    int most;

    if (e->patience_ms == 0)
        e->patience_ms = PATIENCE_MS;
    e->budget_ms = smaller(e->patience_ms / 5 * 4, e->sends_once ? ONCE_MS : BUDGET_MS);
    most = smaller(e->budget_ms - RECORD_MS, DEADLINE_MS);
    e->deadline_ms = e->deadline_ms == 0 ? most : smaller(e->deadline_ms, most);
}

bool conf_needs_api_key(const struct conf_endpoint *e)
{
    return e->policy.scheme->protocol == PROTOCOL_MOLLIE;
}

void conf_settle(struct conf_endpoint *e)
{
    const struct scheme *scheme = e->policy.scheme;

    conf_settle_retries(e);
    if (!conf_given(e, "wants_401"))
        e->wants_401 = scheme->wants_401;
    if (!conf_given(e, "reply"))
        e->reply = scheme->reply;
    if (!conf_given(e, "spool"))
        e->spools = e->mode != MODE_SYNC;
    if (e->max_body == 0)
        e->max_body = scheme->body_max > BODY_MAX ? scheme->body_max : BODY_MAX;
    settle_times(e);
}
