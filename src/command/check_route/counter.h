/* counter.h: counts a route's effects with the user's shell command. Failures are reported on
 * stderr. */
#ifndef HOOKONCE_CHECK_ROUTE_COUNTER_H
#define HOOKONCE_CHECK_ROUTE_COUNTER_H

#include "common/compiler.h"
#include "common/status.h"
#include <stdbool.h>

struct counter {
    const char *command;
    long double total; /* what the command printed last */
    bool late;         /* an expected effect has appeared only after the response */
};

/* Runs the command, and adds the change since the last run to *added. ST_REFUSED: it failed, or
 * did not print one number. */
enum status counter_read(struct counter *counter, long double *added);

/* Like counter_read, but gives a job some seconds to have the first effect. */
enum status counter_await(struct counter *counter, long double *added);

/* Like counter_read, after a pause in which work that outlasts the response can end. */
enum status counter_settle(struct counter *counter, long double *added);

#endif
