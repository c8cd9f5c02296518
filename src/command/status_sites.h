/* status_sites.h: hookonce status for a directory of sites (cli/sites.h). Each site's process
 * prints a row, its JSON or its metrics, and the parent combines them. */
#ifndef HOOKONCE_STATUS_SITES_H
#define HOOKONCE_STATUS_SITES_H

#include "admin/health.h"
#include "cli/sites.h"

enum status_format { STATUS_TABLE, STATUS_JSON, STATUS_CHECK, STATUS_PROMETHEUS };

/* In a site's process, for a table or a check. Returns what the command returns for one file. */
enum status status_print_row(const struct health *health, enum status_format format);
/* Returns the worst of the sites' results. */
enum status status_print_sites(const struct site_list *list, enum status_format format);

#endif
