/* sinks.h: an operator's actions on sinks. Each commits with its entry in the audit log.
 * sink_holds_load (outbox/sink_state.h) lists the held sinks, with state and since. */
#ifndef HOOKONCE_ADMIN_SINKS_H
#define HOOKONCE_ADMIN_SINKS_H

#include "admin/audit.h"
#include "conf/conf.h"
#include "outbox/sdk_report.h"
#include "outbox/sink_state.h"

/* Pauses a sink. *changed is 0 if it is paused already, else 1. */
enum status sinks_pause(struct db *db, const char *name, struct actor *actor, int64_t *changed);
/* Ends any hold, and makes delayed messages due. *changed is 0 if the sink is active, else 1. */
enum status sinks_resume(struct db *db, const char *name, struct actor *actor, int64_t *changed);

/* After a restore: pauses the sinks of restore_sinks, and all that the database knows. names may be
 * NULL. *changed counts those that were not paused. */
enum status sinks_pause_restored(struct db *db, const char *names, struct actor *actor,
                                 int64_t *changed);
/* Ends only those pauses. Lists every sink that was paused. The caller frees the rows. */
enum { RESTORED_SINK, RESTORED_IS_RESUMED };
enum status sinks_resume_restored(struct db *db, struct actor *actor, struct db_rows **rows);

/* The state of the outbox for one sink. */
struct sink_backlog {
    const char *name;
    int64_t unsent; /* messages that the sink lacks, retrying and dead-lettered ones included */
    int64_t retrying;
    int64_t dead;
    int64_t blocked;        /* behind an earlier message of their aggregate */
    int64_t oldest_seconds; /* of the oldest message that is neither dead-lettered nor blocked */
    /* The messages that only wait for their turn, without tests: their number, the longest wait and
     * the lowest id. */
    int64_t pending, pending_seconds, first_pending;
};
/* Totals the queue in one pass, and fills in one entry for each configured sink; conf may be NULL.
 * tenant: SECTION/TENANT, to count only its forwards; or NULL.
 * *backlog gets the parameters for the parts of admin/backlog.sql; the caller frees it in any case.
 * Needs an open transaction. */
enum { BACKLOG_TOTALS, BACKLOG_FAILURES };
enum status sinks_measure(struct db *db, const struct conf *conf, const char *tenant,
                          struct sink_backlog *sinks, struct db_rows **backlog);
/* The same in a transaction of its own. */
enum status sinks_backlog(struct db *db, const struct conf *conf, struct sink_backlog *sinks);

/* Lists the libraries that confirm the sinks' forwards. The caller frees the rows. */
enum { LIBRARY_SINK, LIBRARY_REPORT };
enum status sinks_libraries(struct db *db, struct db_rows **rows);
/* Finds a configured sink's library in those rows. Returns false if none is known, or if the sink
 * no longer gets forwards by HTTP. */
bool sinks_library(const struct db_rows *rows, const struct conf_sink *sink,
                   struct sdk_report *report) MUST_CHECK;

#endif
