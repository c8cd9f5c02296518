/* circuit.h: the recent failures of a site or a database server, shared by all processes of a user.
 * A circuit opens after two failures in a row, and closes after a success or a minute without a
 * failure. Only sites with failures or slow deliveries have one; breaker.h draws the conclusions.
 */
#ifndef HOOKONCE_CIRCUIT_H
#define HOOKONCE_CIRCUIT_H

#include "common/status.h"
#include <stdbool.h>
#include <stdint.h>

#define CIRCUIT_ERROR_MAX 200

enum circuit_fault {
    CIRCUIT_NO_FAULT,
    CIRCUIT_QUICK,   /* the attempt failed without a long wait */
    CIRCUIT_HANDLER, /* the handler hung, but the receipt was stored for a worker */
    CIRCUIT_HANG     /* nothing was stored after a long wait */
};

struct circuit_failure {
    enum circuit_fault fault;
    enum status status;
    uint64_t event; /* repeated failures of one event count once; 0: no event */
    int64_t at;     /* pool_now of the last failed delivery; 0 for background work */
    char error[CIRCUIT_ERROR_MAX];
};

/* Returns whether any circuit may be open or counting. While not, the others need not be called. */
bool circuits_in_use(void);
/* Returns whether the circuit has a failure that no success has followed. */
bool circuit_has_failed(uint64_t key);
/* Returns whether the circuit is open, and then its last failure. */
bool circuit_is_open(uint64_t key, struct circuit_failure *last);
/* Records a failure. Returns true if it opened the circuit. */
bool circuit_fail(uint64_t key, const struct circuit_failure *failure);
/* Records a success. Returns true if it closed a circuit that had opened for a long wait. */
bool circuit_succeed(uint64_t key);

/* The duration of a site's slowest recent success, in milliseconds; 0: none was slow. */
int circuit_slow_ms(uint64_t key);
/* Records a slow success; 0 forgets them. */
void circuit_note_slow(uint64_t key, int ms);

#endif
