/* wake.h: wake-ups, with which a commit ends the idle wait of a worker or dispatcher on the same
 * host. A wake-up is a datagram that may be lost or spurious: polling remains the fallback. */
#ifndef HOOKONCE_WAKE_H
#define HOOKONCE_WAKE_H

#include <stdbool.h>

/* Discards the pending wake-ups, and returns whether there was one. Never blocks; fd -1 is legal.
 */
bool wake_take(int fd);

#endif
