/* failures.h: verified events that got a 5xx response or were sent to an unknown path, and have no
 * receipt (webhook_open_failures). */
#ifndef HOOKONCE_ADMIN_FAILURES_H
#define HOOKONCE_ADMIN_FAILURES_H

#include "admin/view.h"

/* NULL and 0 match everything. */
struct failure_filter {
    const char *endpoint;
    const char *event_id;
    int64_t limit, offset;
};

/* The columns of failures_view. */
enum {
    FAILURE_FIRST_AT,
    FAILURE_LAST_AT,
    FAILURE_PROVIDER,
    FAILURE_ENDPOINT,
    FAILURE_EVENT_ID,
    FAILURE_EVENT_TYPE,
    FAILURE_STATE,
    FAILURE_DELIVERIES,
    FAILURE_ERROR
};
extern const struct view failures_view;

/* Lists open failures, oldest first. The caller frees the rows. */
enum status failures_list(struct db *db, const struct failure_filter *filter,
                          struct db_rows **rows);

#endif
