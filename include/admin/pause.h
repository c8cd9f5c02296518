/* pause.h: pauses and resumes endpoints. The trigger hookonce_hold holds their events. Both
 * changes take several transactions; one that was interrupted is completed by calling it again. No
 * transaction may be open on entry. */
#ifndef HOOKONCE_ADMIN_PAUSE_H
#define HOOKONCE_ADMIN_PAUSE_H

#include "admin/audit.h"
#include "conf/conf.h"

/* Columns of pauses_list. since is in seconds since 1970, held counts events. */
enum { PAUSED_ENDPOINT, PAUSED_SINCE, PAUSED_HELD, PAUSED_BY, PAUSED_NOTE, PAUSED_RESUMING };

/* Lists the paused endpoints. The caller frees the rows. */
enum status pauses_list(struct db *db, struct db_rows **rows);
/* Returns the endpoint's row, or -1. rows may be NULL. */
int pauses_find(const struct db_rows *rows, const char *endpoint);
/* Returns whether the endpoint is paused, or for a tenant, its section. rows may be NULL. */
bool pauses_cover(const struct db_rows *rows, const char *endpoint) MUST_CHECK;

struct pause_result {
    int64_t changed; /* 0: it was paused already */
    bool settled;    /* false: work that began before the pause is still running */
};

/* Pauses, then waits up to wait_ms for running handlers and forwards. */
enum status pause_endpoint(struct db *db, const char *endpoint, struct actor *actor, int wait_ms,
                           struct pause_result *result);

struct resume_result {
    int64_t changed;         /* 0: it was not paused */
    int64_t applied, failed; /* held events; failed ones are retried or dead-lettered as usual */
    int64_t forwarding;      /* held events that now wait only for their forwards; not in applied */
    int64_t queued;          /* held events that were left to the workers */
    bool finished;           /* false: a stop was requested (stop.h), and the pause remains */
    bool paused_again;       /* by someone else, which stopped the resume */
};

/* Applies the held events in order of arrival, and ends the pause. Starts no event after the
 * clock_ms until. Sets the session's deadline for each step. conf may be NULL. */
enum status resume_endpoint(struct db *db, const struct conf *conf, const char *endpoint,
                            struct actor *actor, int64_t until, struct resume_result *result);

#endif
