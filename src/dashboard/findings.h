/* findings.h: loads health for a page, and renders its findings. */
#ifndef HOOKONCE_DASHBOARD_FINDINGS_H
#define HOOKONCE_DASHBOARD_FINDINGS_H

#include "admin/health.h"
#include "page.h"
#include "ui.h"

/* Works without a configuration or a database too. Returns the HTTP status for a page that shows
 * health. endpoint: as for health_select. health_release must follow. */
int page_health(const struct page *p, const char *endpoint, struct health *health);

/* Adds the findings with their remedies; nothing if there are none. subject NULL: all. */
void findings_card(struct page *p, const struct health *health, const char *subject);

/* Returns the status of an endpoint with this finding: "Failing". */
const char *finding_status(const struct finding *f);
enum tone finding_tone(const struct finding *f);

#endif
