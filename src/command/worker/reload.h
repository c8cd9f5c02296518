/* reload.h: follows changes of a job's configuration and of its secret files. A change has the
 * effect of a restart, except that running attempts go on. While a change cannot be used, the job
 * goes on as before and reports that (stats/outdated.h).
 *
 * A job rejects the changes that a responder rejects (conf_new_error, conf_try_login). So it also
 * checks the secrets that it does not use, as far as it can read them. */
#ifndef HOOKONCE_COMMAND_WORKER_RELOAD_H
#define HOOKONCE_COMMAND_WORKER_RELOAD_H

#include "job.h"

#define STDOUT_NEEDS_ONE_JOB "a sink of type stdout needs --jobs 1, to avoid interleaved output"

/* Returns the value for job->whole_conf, which the caller frees; NULL if the file is unusable. */
struct conf *reload_read_whole(const struct conf *conf) MUST_CHECK;

/* Opens job->db. Returns NULL without memory. */
struct reload *reload_new(struct job *job) MUST_CHECK;
/* Finishes the job, closes job->db, and frees the configurations loaded since. NULL is legal. */
void reload_free(struct reload *r);
/* Returns whether a usable change is waiting. Call it regularly. */
bool reload_has_change(struct reload *r) MUST_CHECK;
/* Returns whether one is waiting that keeps the inbox, so that running attempts can go on. */
bool reload_keeps_inbox(const struct reload *r) MUST_CHECK;
/* Changes the job between two loops; job->db may be replaced. Returns false without a change. */
bool reload_apply(struct reload *r);

/* Runs a copy of the job, across reloads, until it ends. Returns as job_run does. */
enum status reload_run(const struct job *first);

#endif
