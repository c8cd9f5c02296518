/* worker_reload.h: lets a running worker or dispatcher follow its configuration and the files of
 * its secrets. A change is used once it is valid and has stayed the same for half a second, because
 * a file may be read while it is written. Owns the configurations that it loads. */
#ifndef HOOKONCE_WORKER_RELOAD_H
#define HOOKONCE_WORKER_RELOAD_H

#include "worker_job.h"

/* The configuration, or the value of --database. */
struct reload_source {
    struct conf *used; /* NULL: the job has its first one */
    struct conf *next; /* loaded since; NULL: none */
    enum status status;
    char error[CONF_ERROR_MAX];
    bool judged, accepted; /* next */
};

struct worker_reload {
    struct job *job;
    struct queue_observer observer;
    struct reload_source conf, url;
    int64_t next_check; /* clock_ms */
};

/* Has the job's queues end when there is a change to apply. A drain is left alone. */
void worker_reload_init(struct worker_reload *reload, struct job *job);
/* Changes the job, which must not be running. Returns false if there is no change. */
bool worker_reload_apply(struct worker_reload *reload) MUST_CHECK;
void worker_reload_release(struct worker_reload *reload);

#endif
