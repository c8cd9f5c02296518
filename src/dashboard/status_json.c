/* /status.json: the output of hookonce status --json. */
#include "routes.h"

#include "common/audience.h"
#include "findings.h"

enum status status_json_page(struct page *p)
{
    SCOPED(health) health = {0};

    audience_set(AUDIENCE_TERMINAL); /* the document is that of status --json */
    p->code = page_health(p, NULL, &health);
    p->type = "application/json";
    health_json(&health, &p->html);
    return ST_OK;
}
