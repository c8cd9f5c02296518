/* verdict.h: decides what becomes of an attempt, before it is sent and afterwards. Reads only the
 * attempt: its past, the facts about its forward, and the sink's result. */
#ifndef HOOKONCE_OUTBOX_VERDICT_H
#define HOOKONCE_OUTBOX_VERDICT_H

#include "outbox/attempt.h"

/* Returns VERDICT_OPEN if the attempt is to be sent. */
enum verdict verdict_before_sending(const struct attempt *a);

/* For an attempt that has ended. Never returns VERDICT_OPEN. */
enum verdict verdict_after_sending(const struct attempt *a);

#endif
