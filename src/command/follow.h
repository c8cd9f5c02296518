/* follow.h: the loop of the commands that print events as they happen, tail and export --follow. */
#ifndef HOOKONCE_FOLLOW_H
#define HOOKONCE_FOLLOW_H

#include "cli/cmd.h"

/* Call this before the first output. From then on, SIGINT and SIGTERM end the process at once. */
void follow_prepare(const struct command *c);

/* Calls poll_once until standard output has no reader, or the time of --until has passed. Calls it
 * again after an outage of the database, and returns any other failure. */
enum status follow(const struct command *c, enum status (*poll_once)(void *self), void *self);

#endif
