/* status_metrics.h: merges the metrics that the sites of a directory printed. */
#ifndef HOOKONCE_STATUS_METRICS_H
#define HOOKONCE_STATUS_METRICS_H

#include "cli/sites.h"

/* Prints each family once, with the label site on every series. Returns sites_worst. */
enum status status_print_metrics(const struct site_list *list) MUST_CHECK;

#endif
