/* The finding about query parameters that requests had and their forwards lack. A route that checks
 * such a parameter may respond with 200 and do nothing, so nothing else would show it. */
#include "recent.h"
#include "rules.h"

#include "admin/health/withheld.sql.h"
#include "provider/form.h"
#include "provider/original.h"

#include <string.h>

enum { REASON = RULE_COLUMNS };

static const char *query_of(const char *url)
{
    const char *mark = url == NULL ? NULL : strchr(url, '?');

    return mark == NULL ? NULL : mark + 1;
}

/* Returns whether forwards get a parameter from the configuration: from their own URL, or else from
 * the URL that the provider signs. */
static bool is_configured(const struct conf_sink *sink, const char *name)
{
    const struct scheme_policy *endpoint = &sink->forwarded->policy;
    const char *query = query_of(sink->policy.url != NULL ? sink->policy.url : sink->url.text);
    struct form form = {.store = NULL};
    bool found;

    if (query == NULL && !endpoint->scheme->url_varies)
        query = query_of(endpoint->url);
    found = query != NULL && form_parse(query, strcspn(query, "#"), &form) == ST_OK &&
            form_get(&form, name) != NULL;
    form_release(&form);
    return found;
}

static bool a_forward_lacks(const struct conf_endpoint *e, const char *name)
{
    for (int i = 0; i < e->forwards.count; i++) {
        if (!is_configured(e->forwards.sinks[i], name))
            return true;
    }
    return false;
}

static void classify_parameter(struct health *h, struct finding *f, const struct db_rows *rows,
                               int row)
{
    const struct conf_endpoint *e = health_endpoint(h, f->subject);
    const char *name = db_value(rows, row, RULE_DETAIL), *reason = db_value(rows, row, REASON);

    if (e == NULL || !a_forward_lacks(e, name) ||
        original_would_keep_parameter(e->context, name, reason))
        return;
    f->code = FINDING_PARAMETER_WITHHELD;
    f->severity = SEVERITY_OK;
    findings_add(&h->findings, f,
                 "forwards lack the query parameter \"%s\", which their requests had: %s", name,
                 original_reason_text(reason));
}

enum status evaluate_withheld(struct health *h, struct db *db)
{
    struct db_rows *rows = NULL;
    enum status status;

    if (h->conf == NULL || h->conf->sink_count == 0 || h->readable.corrections != READABLE_YES)
        return ST_OK;
    status = recent_query(h, db, withheld_parameters_sql, NULL, NULL, &rows);
    if (status == ST_OK)
        rule_classify_rows(h, rows, classify_parameter);
    return status;
}
