/* circuit.h: the table of circuits in shared memory, which all processes of a user share. A circuit
 * is identified by a hash. It opens after two failures in a row that have different causes, and
 * closes after a success or a minute without a failure. breaker.h decides what counts as a failure,
 * and what follows from an open circuit. Nothing is locked: a race can at worst open or close a
 * circuit one attempt early or late. */
#ifndef HOOKONCE_CIRCUIT_H
#define HOOKONCE_CIRCUIT_H

#include "common/compiler.h"
#include "common/status.h"
#include <stdbool.h>
#include <stdint.h>

#define CIRCUIT_ERROR_MAX  200
#define CIRCUIT_FAILURE_MS 60000 /* for which a failure counts */

enum circuit_fault {
    CIRCUIT_NO_FAULT,
    CIRCUIT_QUICK,   /* the attempt failed without a long wait */
    CIRCUIT_HANDLER, /* the handler hung, but the receipt was stored for a worker */
    CIRCUIT_HANG     /* nothing was stored after a long wait */
};

/* Its layout is part of the format of the shared map "circuits". */
struct circuit_failure {
    enum circuit_fault fault;
    enum status status;
    uint64_t cause; /* repeated failures with the same cause count once; 0: each counts */
    int64_t at;     /* pool_now of the last failed request; 0 for background work */
    char error[CIRCUIT_ERROR_MAX];
};

/* Returns whether any circuit has a recent failure. If not, the table need not be read. */
bool circuits_in_use(void) MUST_CHECK;
/* Returns whether the circuit has a failure that no success has followed. */
bool circuit_has_failed(uint64_t key) MUST_CHECK;
/* Likewise, but only if the last failure had a different cause. */
bool circuit_failed_for_other(uint64_t key, uint64_t cause) MUST_CHECK;
/* Returns whether the circuit is open, and then copies its last failure. */
bool circuit_is_open(uint64_t key, struct circuit_failure *last);

/* Records a failure. Returns true if that opened the circuit. */
bool circuit_fail(uint64_t key, const struct circuit_failure *failure);
/* Records a success. Returns true if that closed a circuit that a hang had opened. */
bool circuit_succeed(uint64_t key);

/* Returns the milliseconds that the slowest recent success took; 0: none was slow. */
int circuit_slow_ms(uint64_t key) MUST_CHECK;
/* Records a slow success; 0 forgets all of them. */
void circuit_note_slow(uint64_t key, int ms);

#endif
