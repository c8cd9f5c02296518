#include "upkeep.h"

#include "common/clock.h"
#include "common/digest.h"
#include "common/shared_map.h"
#include "db_session.h"

#include <stdatomic.h>

enum { SLOTS = 4096, CANDIDATES = 8 /* the slots that a queue may use */ };

/* A race between two writers costs at most one upkeep too many or too few. */
struct slot {
    _Atomic uint32_t queue, settings; /* hashes */
    _Atomic int64_t done_at;          /* clock_wall, because the memory outlives a reboot */
};

static uint64_t mix(uint64_t hash, uint64_t value)
{
    hash = (hash ^ value) * 0x9e3779b97f4a7c15;
    return hash ^ hash >> 32;
}

static uint32_t queue_hash(const struct queue *q)
{
    uint64_t hash = mix(digest_quick(q->db->conninfo), digest_quick(q->kind->name));

    return (uint32_t)mix(hash, digest_quick(q->db->schema));
}

/* The tables of a restored dump have new oids. Never 0. */
static uint32_t settings_hash(const struct queue *q)
{
    const struct gate *gate = &q->db->gate;
    uint64_t hash = mix(mix(q->upkeep_hash, gate->inbox), (uint64_t)gate->handlers);

    return (uint32_t)mix(hash, (uint64_t)gate->version) | 1;
}

/* Returns the queue's slot; if it has none, takes the oldest candidate. NULL without memory. */
static struct slot *slot_of(const struct queue *q)
{
    static struct slot *table;
    uint32_t queue = queue_hash(q);
    struct slot *oldest;

    if (table == NULL)
        table = shared_map("upkeep", SLOTS * sizeof(*table));
    if (table == NULL)
        return NULL;
    oldest = &table[queue % SLOTS];
    for (uint32_t i = 0; i < CANDIDATES; i++) {
        struct slot *slot = &table[(queue + i) % SLOTS];

        if (slot->queue == queue)
            return slot;
        if (slot->done_at < oldest->done_at)
            oldest = slot;
    }
    oldest->settings = 0;
    oldest->queue = queue;
    return oldest;
}

/* Renews a time once so many seconds have passed or the clock was set back. Returns whether this
 * process has done so. */
static bool renew(_Atomic int64_t *time, int seconds)
{
    int64_t then = *time, now = clock_wall();

    return (now < then || now >= then + seconds) &&
           atomic_compare_exchange_strong(time, &then, now);
}

bool upkeep_take(const struct queue *q)
{
    struct slot *slot = slot_of(q);

    if (slot == NULL || slot->settings != settings_hash(q))
        return true;
    return renew(&slot->done_at, UPKEEP_SECONDS);
}

void upkeep_done(const struct queue *q)
{
    struct slot *slot = slot_of(q);

    if (slot == NULL)
        return;
    slot->done_at = clock_wall();
    slot->settings = settings_hash(q);
}

void upkeep_forget(const struct queue *q)
{
    struct slot *slot = slot_of(q);

    if (slot != NULL)
        slot->settings = 0;
}
