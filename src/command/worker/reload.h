/* reload.h: runs a worker's or dispatcher's job, and follows changes of its configuration and of
 * its secret files. A change has the effect of a restart. While one cannot be used, the job goes on
 * as before and reports that (stats/outdated.h). */
#ifndef HOOKONCE_COMMAND_WORKER_RELOAD_H
#define HOOKONCE_COMMAND_WORKER_RELOAD_H

#include "job.h"

#define STDOUT_NEEDS_ONE_JOB "a sink of type stdout needs --jobs 1, to avoid interleaved output"

/* Runs a copy of the job until it ends, and returns as job_run does. */
enum status reload_run(const struct job *first) MUST_CHECK;

#endif
