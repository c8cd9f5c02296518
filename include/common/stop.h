/* stop.h: requests to stop. TERM, INT, HUP and USR1 set one flag. stop_install blocks these
 * signals; from then on they arrive only inside stop_wait, between units of work. So the current
 * request or row is always finished, and no signal comes between the test of the flag and the wait.
 */
#ifndef HOOKONCE_STOP_H
#define HOOKONCE_STOP_H

#include "common/compiler.h"
#include <stdbool.h>

/* Blocks the four signals, sets their handlers, ignores SIGPIPE. */
void stop_install(void);
/* Gives every signal its default action and unblocks it, in a child that is about to run another
 * program. */
void stop_reset_signals(void);
/* Returns whether a stop was requested, also while the signal is still blocked. */
bool stop_requested(void);
/* Waits until fd can be read (fd < 0: only for the time). Returns false after a stop or the
 * timeout. timeout_ms < 0: no timeout. */
bool stop_wait(int fd, int timeout_ms);
/* Like stop_wait, for a listening socket on which several processes wait: a connection wakes one of
 * them, and not all. fd must be the same in every call, also in a forked child. */
bool stop_wait_exclusive(int fd, int timeout_ms) MUST_CHECK;

#endif
