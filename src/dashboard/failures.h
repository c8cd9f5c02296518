/* failures.h: failed requests on the search and event pages. */
#ifndef HOOKONCE_DASHBOARD_FAILURES_H
#define HOOKONCE_DASHBOARD_FAILURES_H

#include "admin/failures.h"
#include "page.h"

/* Adds a table of the matching failures, if there are any; *count says how many. For one event id,
 * also adds the form to skip it. */
enum status failures_section(struct page *p, const struct failure_filter *filter, int *count);

#endif
