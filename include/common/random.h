/* random.h: random numbers for jitter and for unique names. Not for secrets or tokens. */
#ifndef HOOKONCE_RANDOM_H
#define HOOKONCE_RANDOM_H

#include <stdint.h>

/* Never blocks or fails. If the kernel has no random bytes yet, the result is made from the process
 * id and the time. */
uint64_t random_bits(void);

#endif
