/* assistants.h: forked processes that help a FastCGI process with a slow batch. No other process of
 * the pool can take the requests that it has accepted, its backlog. They would wait behind every
 * slow request of their batch, so assistants serve them in parallel.
 *
 * An assistant only saves time. Whatever no assistant serves, because none could be started or
 * connect to the database, is served by the process itself. A process has one backlog, which lasts
 * from assistants_begin to assistants_end. */
#ifndef HOOKONCE_ASSISTANTS_H
#define HOOKONCE_ASSISTANTS_H

#include "exchange.h"

/* Call this before a batch is stored. next: an accepted request outside the batch; NULL: none. */
void assistants_begin(const struct http_handler *handler, struct exchange *next);

/* Stores the requests that the batch has left over, and responds to each. */
void assistants_finish(struct exchange *const *left, int count);

/* Waits for the assistants. Returns next if it is still to be served, else NULL. */
struct exchange *assistants_end(void) MUST_CHECK;

#endif
