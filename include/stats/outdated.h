/* outdated.h: how a long-running process reports that it cannot use its changed configuration. Only
 * the process can know that: it may lack a variable or a permission that the health check has.
 *
 * A report is a heartbeat of its own in webhook_workers, which expires unless it is renewed. A
 * process that is up to date runs no statement here. A zeroed struct has nothing to report. */
#ifndef HOOKONCE_STATS_OUTDATED_H
#define HOOKONCE_STATS_OUTDATED_H

#include "postgres/db.h"

#define OUTDATED_TEXT_MAX 512

struct outdated {
    char current[OUTDATED_TEXT_MAX]; /* the process and the reason; "": it is up to date */
    char stored[OUTDATED_TEXT_MAX];  /* what the database was last told */
    int64_t next;                    /* clock_ms of the next write */
};

/* Notes why a program, such as "dispatcher", keeps its previous configuration. */
void outdated_set(struct outdated *report, const char *program, const char *why);
/* Notes that the process is up to date, or is about to exit. */
void outdated_clear(struct outdated *report);
/* Returns the milliseconds until outdated_write is due; INT_MAX if there is nothing to write. */
int outdated_due_ms(const struct outdated *report) MUST_CHECK;
/* Stores, renews or withdraws the report if that is due, within two seconds. After a failure it is
 * due again later. No transaction may be open; the session's deadline is unchanged on return. */
enum status outdated_write(struct outdated *report, struct db *db);

#endif
