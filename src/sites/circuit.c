#include "sites/circuit.h"

#include "common/shared_map.h"
#include "sites/pool.h"

#include <stdatomic.h>

enum {
    CIRCUITS = 2048,
    PLACES_PER_KEY = 16, /* places in the table that a key may have */
    THRESHOLD = 2,       /* failures in a row that open a circuit */
    SLOW_MS = 3600000,   /* for which a slow success counts */
};

/* Only a key with recent failures or slow requests has one. The layout is the format
 * of the shared map "circuits", which processes of different releases may use at the same time. */
struct circuit {
    _Atomic uint64_t key;
    _Atomic int64_t failed_at, slow_at;
    _Atomic int failures, slow_ms;
    struct circuit_failure last; /* concurrent writers may mix two failures */
};

static int64_t last_use(const struct circuit *c)
{
    return c->failed_at > c->slow_at ? c->failed_at : c->slow_at;
}

/* Returns a key's circuit, or NULL. create: replaces the least recently used one if needed. */
static struct circuit *find_circuit(uint64_t key, bool create)
{
    static struct circuit *table;
    struct circuit *oldest = NULL;

    if (table == NULL)
        table = shared_map("circuits", CIRCUITS * sizeof(*table));
    for (uint64_t i = 0; table != NULL && i < PLACES_PER_KEY; i++) {
        struct circuit *c = &table[((key >> 32) + key + i) % CIRCUITS];

        if (c->key == key)
            return c;
        if (oldest == NULL || last_use(c) < last_use(oldest))
            oldest = c;
    }
    if (!create || oldest == NULL)
        return NULL;
    oldest->failed_at = oldest->slow_at = 0;
    oldest->key = key;
    return oldest;
}

static int failures_of(const struct circuit *c)
{
    return c != NULL && pool_is_recent(c->failed_at, CIRCUIT_FAILURE_MS) ? c->failures : 0;
}

bool circuits_in_use(void)
{
    return pool_marked_within(POOL_FAILURE, CIRCUIT_FAILURE_MS);
}

bool circuit_has_failed(uint64_t key)
{
    return failures_of(find_circuit(key, false)) > 0;
}

bool circuit_failed_for_other(uint64_t key, uint64_t cause)
{
    const struct circuit *c = find_circuit(key, false);

    return failures_of(c) > 0 && c->last.cause != cause;
}

bool circuit_is_open(uint64_t key, struct circuit_failure *last)
{
    const struct circuit *c = find_circuit(key, false);

    if (failures_of(c) < THRESHOLD)
        return false;
    *last = c->last;
    last->error[sizeof(last->error) - 1] = '\0';
    if (!status_of_database(last->status)) /* the file is damaged, or another release's */
        last->status = ST_DB_DOWN;
    return true;
}

bool circuit_fail(uint64_t key, const struct circuit_failure *failure)
{
    struct circuit *c = find_circuit(key, true);
    bool repeated;
    int64_t at;

    if (c == NULL)
        return false;
    if (failures_of(c) == 0)
        c->failures = 0;
    repeated = c->failures > 0 && failure->cause != 0 && failure->cause == c->last.cause;
    at = failure->at != 0 ? failure->at : c->last.at;
    c->last = *failure;
    c->last.at = at;
    c->failed_at = pool_now();
    pool_mark(POOL_FAILURE);
    return !repeated && c->failures < THRESHOLD && ++c->failures == THRESHOLD;
}

bool circuit_succeed(uint64_t key)
{
    struct circuit *c = find_circuit(key, false);

    return failures_of(c) > 0 && atomic_exchange(&c->failures, 0) >= THRESHOLD &&
           c->last.fault != CIRCUIT_QUICK;
}

int circuit_slow_ms(uint64_t key)
{
    const struct circuit *c = find_circuit(key, false);

    return c != NULL && pool_is_recent(c->slow_at, SLOW_MS) ? c->slow_ms : 0;
}

void circuit_note_slow(uint64_t key, int ms)
{
    struct circuit *c = find_circuit(key, ms > 0);

    if (c == NULL || (ms > 0 && ms < circuit_slow_ms(key)))
        return;
    c->slow_ms = ms;
    c->slow_at = pool_now();
}
