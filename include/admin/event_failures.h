/* event_failures.h: which events have failed, even if they have recovered since. A failure is an
 * attempt of an event's handler or of one of its forwards, or a request that got a 5xx response
 * before the event was stored. event_failures.sql has the one definition, as parts (sql.h). Only
 * reads, and no transaction may be open. */
#ifndef HOOKONCE_ADMIN_EVENT_FAILURES_H
#define HOOKONCE_ADMIN_EVENT_FAILURES_H

#include "admin/sql.h"

/* Defines :failure_filter, the condition that the event e has failed; without wanted, any event
 * passes. */
struct sql_part event_failures_filter(bool wanted);

/* Defines :failure_columns, a lateral relation with the failures of the event i. Its columns are
 * NULL for a role that may not read the histories, such as the monitoring role. */
enum status event_failures_columns(struct db *db, struct sql_part *part);

enum { FAILED_HOUR_ENDPOINT, FAILED_HOUR_AGO };
/* Returns a row for each endpoint and each of the last hours in which it had a failure; 0 hours ago
 * is the hour up to now. *rows is NULL for a role that may not read the histories. The caller frees
 * the rows. */
enum status event_failures_hours(struct db *db, int hours, struct db_rows **rows);

#endif
