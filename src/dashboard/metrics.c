/* /metrics: for Prometheus. */
#include "routes.h"

#include "admin/metrics.h"
#include "findings.h"

enum status metrics_page(struct page *p)
{
    SCOPED(health) health = {0};
    enum status status;

    (void)page_health(p, NULL, &health); /* always 200: Prometheus discards any other response */
    status = metrics_add(p->db, &health, &p->html);
    p->type = METRICS_TYPE;
    return status_of_database(status) ? ST_OK : status;
}
