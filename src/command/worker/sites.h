/* sites.h: hookonce worker and dispatch for a directory of sites (cli/sites.h). Each turn
 * reads the site's files and connects anew. */
#ifndef HOOKONCE_COMMAND_WORKER_SITES_H
#define HOOKONCE_COMMAND_WORKER_SITES_H

#include "job.h"

/* job has no configuration. A drain returns the worst status of the sites. */
enum status worker_sites_run(const struct job *job, const char *directory, int jobs);

#endif
