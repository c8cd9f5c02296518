/* overview.h: the start page. It shows the current problems with their remedies, each endpoint's
 * last two days, and the newest events. All its queries are bounded, so it is fast at any database
 * size. */
#ifndef HOOKONCE_DASHBOARD_OVERVIEW_H
#define HOOKONCE_DASHBOARD_OVERVIEW_H

#include "admin/health.h"
#include "page.h"

enum status overview_page(struct page *p);
/* Renders health that is already loaded. */
enum status overview_render(struct page *p, const struct health *health);

#endif
