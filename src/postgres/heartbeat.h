/* heartbeat.h: records in webhook_workers that a queue is being worked. Heartbeats are best effort:
 * no failure stops the work. They use only an existing session, and change its deadline.
 * queue_leave (queue.h) writes the last one. */
#ifndef HOOKONCE_HEARTBEAT_H
#define HOOKONCE_HEARTBEAT_H

#include "postgres/queue.h"

/* Writes a running process's heartbeat if one is due. Returns whether it used the session. */
bool heartbeat_send(const struct queue *q);
/* Records that the process sends no heartbeat for ms, and still counts as running. */
void heartbeat_pause(const struct queue *q, int ms);
/* Returns whether the process has a heartbeat only as a part of the upkeep. */
bool heartbeat_awaits_upkeep(const struct queue *q);

#endif
