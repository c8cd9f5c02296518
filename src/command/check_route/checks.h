/* checks.h: the checks of check-route. They share one event and one key for as long as they hold,
 * so that a mark which an earlier request has wrongly left is found by a later one. */
#ifndef HOOKONCE_CHECK_ROUTE_CHECKS_H
#define HOOKONCE_CHECK_ROUTE_CHECKS_H

#include "counter.h"
#include "route.h"

#define CHECKS_COUNT 10

/* Prints a line for each check, then any warnings and the verdict. counter: NULL if effects are not
 * counted. ST_REFUSED: a check failed, or could not be completed. */
enum status checks_run(struct route *route, struct counter *counter);

#endif
