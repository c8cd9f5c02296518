/* First the table of circuits in shared memory, then the decisions that are based on it. */
#include "sites/breaker.h"

#include "common/clock.h"
#include "common/digest.h"
#include "common/log.h"
#include "common/shared_map.h"
#include "http/http.h"
#include "pool.h"
#include "postgres/db_place.h"

#include <stdatomic.h>
#include <stdio.h>

enum {
    COOL_DOWN_MS = 2000, /* after a failed delivery, before the next probes the same circuit */
    PROBE_MS = 2000,     /* between two probes of any circuits, divided by the pool's processes */
    HANG_MS = 2000,      /* a failure after so long is evidence of a hang */
    EVIDENCE_MS = 30000, /* for which such evidence counts */
    YIELD_MS = 50,       /* between two stalled processes that make way for queued requests */
};

enum {
    CIRCUITS = 2048,
    PLACES_PER_KEY = 16, /* places in the table that a key may have */
    THRESHOLD = 2,       /* failures in a row that open a circuit */
    FAILURE_MS = 60000,  /* for which a failure counts */
    SLOW_MS = 3600000,   /* for which a slow success counts */
};

/* Only a site or server with recent failures or slow deliveries has one. The layout is the format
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
    return c != NULL && pool_is_recent(c->failed_at, FAILURE_MS) ? c->failures : 0;
}

/* Returns whether any circuit has a recent failure. If not, the table need not be read. */
static bool circuits_in_use(void)
{
    return pool_marked_within(POOL_FAILURE, FAILURE_MS);
}

/* Returns whether the circuit has a failure that no success has followed. */
static bool circuit_has_failed(uint64_t key)
{
    return failures_of(find_circuit(key, false)) > 0;
}

/* Copies the last failure of an open circuit. */
static bool circuit_is_open(uint64_t key, struct circuit_failure *last)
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

/* Records a failure. Returns true if that opened the circuit. */
static bool circuit_fail(uint64_t key, const struct circuit_failure *failure)
{
    struct circuit *c = find_circuit(key, true);
    bool repeated;
    int64_t at;

    if (c == NULL)
        return false;
    if (failures_of(c) == 0)
        c->failures = 0;
    repeated = c->failures > 0 && failure->event != 0 && failure->event == c->last.event;
    at = failure->at != 0 ? failure->at : c->last.at;
    c->last = *failure;
    c->last.at = at;
    c->failed_at = pool_now();
    pool_mark(POOL_FAILURE);
    return !repeated && c->failures < THRESHOLD && ++c->failures == THRESHOLD;
}

/* Records a success. Returns true if that closed a circuit that a hang had opened. */
static bool circuit_succeed(uint64_t key)
{
    struct circuit *c = find_circuit(key, false);

    return failures_of(c) > 0 && atomic_exchange(&c->failures, 0) >= THRESHOLD &&
           c->last.fault != CIRCUIT_QUICK;
}

/* Returns the milliseconds that a site's slowest recent success took; 0: none was slow. */
static int circuit_slow_ms(uint64_t key)
{
    const struct circuit *c = find_circuit(key, false);

    return c != NULL && pool_is_recent(c->slow_at, SLOW_MS) ? c->slow_ms : 0;
}

/* Records a slow success; 0 forgets all of them. */
static void circuit_note_slow(uint64_t key, int ms)
{
    struct circuit *c = find_circuit(key, ms > 0);

    if (c == NULL || (ms > 0 && ms < circuit_slow_ms(key)))
        return;
    c->slow_ms = ms;
    c->slow_at = pool_now();
}

static uint64_t site_key(const struct conf *conf)
{
    return digest_quick(conf->database) * 31 + digest_quick(conf->schema ? conf->schema : "");
}

/* Without a host, a service file may name any server, so the site shares no circuit. */
static uint64_t server_key(const struct conf *conf)
{
    struct db_place place;

    if (!db_place_read(conf->database, &place) || place.host[0] == '\0')
        return ~site_key(conf);
    return ~(digest_quick(place.host) * 31 + digest_quick(place.port));
}

static bool is_hung(const struct breaker *b)
{
    return b->last.fault == CIRCUIT_HANDLER || b->last.fault == CIRCUIT_HANG;
}

/* The bulkhead: returns whether this process should stop waiting, to be free for other sites. At
 * most half of a pool stays stalled, and less while requests are queued. The longest wait ends
 * first, because it is the likeliest to be a hang. A database that is merely slow must not cause
 * failures, so no wait ends without evidence of a hang. */
static bool pool_needs_process(const struct breaker *b, int waited_ms)
{
    const struct pool_survey pool = pool_survey(b->key);
    bool evidence = pool_marked_within(POOL_HANG, EVIDENCE_MS);
    bool crowded = http_holds_request() || (pool.behind > 0 && pool.behind >= pool.processes / 2);

    if (b->use == BREAKER_LAST_CHANCE)
        return evidence && pool.ahead > 0 && pool.ahead == pool.processes - 1;
    if ((is_hung(b) && pool.ahead > 0) || (crowded && (evidence || waited_ms >= HANG_MS)))
        return true;
    return evidence && waited_ms >= DB_STALL_MS + pool.ahead * YIELD_MS && pool_has_queue();
}

/* A site that is known to be slow always gets twice the time of its slowest recent success. */
static bool must_stop_waiting(const struct breaker *b, int waited_ms)
{
    if (waited_ms < 2 * circuit_slow_ms(b->key))
        return false;
    if (pool_is_shared())
        return (b->use == BREAKER_BACKGROUND && is_hung(b)) || pool_needs_process(b, waited_ms);
    return is_hung(b) && b->use != BREAKER_LAST_CHANCE && pool_survey(b->key).same_site > 0;
}

/* Called repeatedly while the database is silent (db_on_stall). */
static bool keep_waiting(void *self, int waited_ms)
{
    struct breaker *b = self;

    if (!b->stalled)
        pool_stall(b->key);
    b->stalled = true;
    if (!must_stop_waiting(b, waited_ms))
        return true;
    b->ended_early = true;
    return false;
}

static enum pool_mark probe_mark(const struct breaker *b)
{
    return b->use == BREAKER_BACKGROUND ? POOL_BACKGROUND : POOL_PROBE;
}

/* Returns whether the attempt may try a hung circuit. Where only one site is served, nobody gains
 * from a cool-down. */
static bool may_probe(struct breaker *b)
{
    const struct pool_survey pool = pool_survey(b->key);
    bool background = b->use == BREAKER_BACKGROUND;

    if (pool.same_site > 0 && !background)
        return false;
    if (!pool_is_shared())
        return true;
    if (pool_is_recent(b->last.at, COOL_DOWN_MS) && !background)
        return false;
    b->probes = pool_claim(probe_mark(b), PROBE_MS / pool.processes);
    return b->probes;
}

/* The server's circuit records failures to connect, so it does not concern a site that has a
 * connection. */
static void read_circuits(struct breaker *b)
{
    if (circuits_in_use() && !circuit_is_open(b->key, &b->last) && !db_connected(b->site->db))
        (void)circuit_is_open(server_key(b->site->conf), &b->last);
}

bool breaker_enter(struct breaker *b, struct site *site, enum breaker_use use)
{
    *b = (struct breaker){.site = site, .use = use, .key = site_key(site->conf)};
    b->began = clock_ms();
    pool_serve(b->key);
    read_circuits(b);
    if (use == BREAKER_BATCH && b->last.fault != CIRCUIT_NO_FAULT)
        return false;
    if (is_hung(b) && use != BREAKER_CHECK && !may_probe(b)) {
        b->defers = b->last.fault == CIRCUIT_HANDLER &&
                    (use == BREAKER_DEFERRABLE || use == BREAKER_LAST_CHANCE);
        if (!b->defers && use != BREAKER_LAST_CHANCE)
            return false;
    }
    site_reserve_connection(site);
    db_on_stall(site->db, keep_waiting, b);
    return true;
}

void breaker_cancel(struct breaker *b)
{
    db_on_stall(b->site->db, NULL, NULL);
    if (b->stalled)
        pool_resume();
    else if (b->probes) /* this probe took no time, so the next need not wait */
        pool_unmark(probe_mark(b));
}

static enum circuit_fault fault_of(const struct breaker *b, enum status status,
                                   const char *handler_error)
{
    bool unreachable = status == ST_DB_DOWN || status == ST_DB_LOST;

    if (!b->stalled)
        return unreachable ? CIRCUIT_QUICK : CIRCUIT_NO_FAULT;
    if (unreachable || status == ST_DB_TIMEOUT)
        return CIRCUIT_HANG;
    return status == ST_OK && handler_error[0] != '\0' ? CIRCUIT_HANDLER : CIRCUIT_NO_FAULT;
}

static void record_failure(const struct breaker *b, struct circuit_failure *f)
{
    const struct conf *conf = b->site->conf;

    if (f->fault != CIRCUIT_QUICK && (!b->ended_early || clock_ms() - b->began >= HANG_MS))
        pool_mark(POOL_HANG);
    if (f->fault != CIRCUIT_QUICK && !b->ended_early)
        circuit_note_slow(b->key, 0);
    if (circuit_fail(b->key, f) && f->fault != CIRCUIT_QUICK)
        log_say("%s: the site's circuit breaker is open: %s", conf->source, f->error);
    f->event = 0;
    if (db_server_is_silent(b->site->db) && circuit_fail(server_key(conf), f) &&
        f->fault != CIRCUIT_QUICK)
        log_say("%s: the database server's circuit breaker is open: %s", conf->source, f->error);
}

static void record_success(const struct breaker *b)
{
    const struct conf *conf = b->site->conf;
    bool closed;

    if (b->stalled)
        circuit_note_slow(b->key, (int)(clock_ms() - b->began));
    if (b->probes)
        pool_unmark(POOL_PROBE);
    if (!circuits_in_use())
        return;
    closed = circuit_succeed(b->key);
    if (circuit_succeed(server_key(conf)) || closed)
        log_say("%s: the circuit breaker is closed", conf->source);
}

void breaker_leave(struct breaker *b, enum status status, uint64_t event, const char *handler_error)
{
    struct circuit_failure failure = {fault_of(b, status, handler_error), status, event, 0, ""};
    bool background = b->use == BREAKER_BACKGROUND;

    breaker_cancel(b);
    if (failure.fault == CIRCUIT_NO_FAULT) {
        if (!background && !b->defers && status != ST_DB_TIMEOUT)
            record_success(b);
        return;
    }
    if (background && (failure.fault == CIRCUIT_QUICK || !pool_is_shared()))
        return;
    if (failure.fault == CIRCUIT_HANDLER)
        failure.status = ST_DB_TIMEOUT;
    failure.at = background ? 0 : pool_now();
    snprintf(failure.error, sizeof(failure.error), "%s",
             failure.fault == CIRCUIT_HANDLER ? handler_error : db_error(b->site->db));
    record_failure(b, &failure);
}

/* A last chance is retried until its deadline. That occupies the process as one long wait does, so
 * the bulkhead applies to it too. */
bool breaker_allows_retry(struct breaker *b, bool *pause)
{
    int elapsed = (int)(clock_ms() - b->began);

    *pause =
        b->use == BREAKER_LAST_CHANCE || b->last.fault == CIRCUIT_NO_FAULT || !pool_is_shared();
    if (b->use == BREAKER_LAST_CHANCE && elapsed >= DB_STALL_MS && pool_is_shared())
        (void)keep_waiting(b, elapsed);
    return !b->ended_early;
}

bool breaker_is_wary(const struct site *site)
{
    return circuits_in_use() && circuit_has_failed(site_key(site->conf)) && pool_is_shared();
}
