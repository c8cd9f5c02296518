#include "sites/breaker.h"

#include "common/clock.h"
#include "common/digest.h"
#include "common/log.h"
#include "http/http.h"
#include "inbox/request.h"
#include "postgres/db_place.h"
#include "sites/pool.h"

#include <stdio.h>

enum {
    COOL_DOWN_MS = 2000, /* after a failed request, before the next probes the same circuit */
    PROBE_MS = 2000,     /* between two probes of any circuits, divided by the pool's processes */
    HANG_MS = 2000,      /* a failure after so long is evidence of a hang */
    EVIDENCE_MS = 30000, /* for which hangs of two sites count as evidence against all sites */
    YIELD_MS = 50,       /* between two stalled processes that make way for queued requests */
    ANY_SITE = 1,        /* the key of the circuit that records which site hung last */
};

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

/* An endpoint's lists count as one type, and so does all of a site's work that is no request. */
static uint64_t type_key(uint64_t site, const struct request *r)
{
    const char *type = r != NULL && r->event.type != NULL ? r->event.type : "";

    return (site * 31 + digest_quick(r != NULL ? r->endpoint->name : "")) * 31 + digest_quick(type);
}

static bool is_hung(const struct breaker *b)
{
    return b->last.fault == CIRCUIT_HANDLER || b->last.fault == CIRCUIT_HANG;
}

/* Returns whether another attempt already waits for the same hung circuit, and its process cannot
 * be spared. A pool with one site can spare half of its processes. */
static bool hang_has_its_share(const struct breaker *b)
{
    const struct pool_survey pool = pool_survey(b->key);

    return pool.same_circuit > 0 && (pool_is_shared() || pool.ahead >= pool.processes / 2);
}

/* The bulkhead: returns whether this process should stop waiting, to be free for other sites. At
 * most half of a pool stays stalled, and less while requests are queued. The longest wait ends
 * first, because it is the likeliest to be a hang. Work that is merely slow must not fail, so no
 * wait ends without evidence of a hang, and one site's hang is no evidence against another. */
static bool pool_needs_process(const struct breaker *b, int waited_ms)
{
    const struct pool_survey pool = pool_survey(b->key);
    bool evidence =
        is_hung(b) || circuit_has_failed(b->type_key) || pool_marked_within(POOL_HANG, EVIDENCE_MS);
    bool crowded = pool.behind > 0 && pool.behind >= pool.processes / 2;

    if (b->use == BREAKER_LAST_CHANCE)
        return evidence && pool.ahead > 0 && pool.ahead == pool.processes - 1;
    if (!evidence)
        return crowded && waited_ms >= HANG_MS && pool_has_queue();
    return crowded || (is_hung(b) && pool.ahead > 0) ||
           (waited_ms >= DB_STALL_MS + pool.ahead * YIELD_MS && pool_has_queue());
}

/* A type that is known to be slow always gets twice the time of its slowest recent success. */
static bool must_stop_waiting(const struct breaker *b, int waited_ms)
{
    if (waited_ms < 2 * circuit_slow_ms(b->type_key))
        return false;
    if (pool_is_shared())
        return (b->use == BREAKER_BACKGROUND && (is_hung(b) || breaker_is_wary(b->site))) ||
               pool_needs_process(b, waited_ms);
    return is_hung(b) && b->use != BREAKER_LAST_CHANCE && hang_has_its_share(b);
}

/* Called repeatedly while the database is silent (db_on_stall). */
static bool keep_waiting(void *self, int waited_ms)
{
    struct breaker *b = self;

    if (!b->stalled) {
        pool_stall(b->key);
        http_note_stall();
    }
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
    bool background = b->use == BREAKER_BACKGROUND;

    if (!background && hang_has_its_share(b))
        return false;
    if (!pool_is_shared())
        return true;
    if (pool_is_recent(b->last.at, COOL_DOWN_MS) && !background)
        return false;
    b->probes = pool_claim(probe_mark(b), PROBE_MS / pool_survey(b->key).processes);
    return b->probes;
}

/* Finds the widest open circuit. The server's circuit records failures to connect, so it does not
 * concern a site that has a connection. A batch has no type. */
static void read_circuits(struct breaker *b)
{
    if (!circuits_in_use())
        return;
    if (circuit_is_open(b->site_key, &b->last) ||
        (!db_connected(b->site->db) && circuit_is_open(server_key(b->site->conf), &b->last)))
        b->key = b->site_key;
    else if (b->use != BREAKER_BATCH)
        (void)circuit_is_open(b->type_key, &b->last);
}

bool breaker_enter(struct breaker *b, struct site *site, enum breaker_use use,
                   const struct request *r)
{
    *b = (struct breaker){.site = site, .use = use, .site_key = site_key(site->conf)};
    b->key = b->type_key = type_key(b->site_key, r);
    b->event = r != NULL && r->event.id != NULL ? digest_quick(r->event.id) : 0;
    b->began = clock_ms();
    pool_serve(b->site_key);
    read_circuits(b);
    if (use == BREAKER_BATCH && b->last.fault != CIRCUIT_NO_FAULT)
        return false;
    if (is_hung(b) && use != BREAKER_CHECK && !may_probe(b)) {
        if (use != BREAKER_BACKGROUND)
            site->wary_until = b->began + CIRCUIT_FAILURE_MS;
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

/* Records a failure in one circuit, which `whose` names in the log. */
static void fail_circuit(const struct breaker *b, uint64_t key, struct circuit_failure *f,
                         uint64_t cause, const char *whose)
{
    f->cause = cause;
    if (circuit_fail(key, f) && f->fault != CIRCUIT_QUICK)
        log_say("%s: %s circuit breaker is open: %s", b->site->conf->source, whose, f->error);
}

/* Closes the site's and the server's circuit. Returns whether a hang had opened one. */
static bool database_responds(const struct breaker *b)
{
    bool closed = circuit_succeed(b->site_key);

    return circuit_succeed(server_key(b->site->conf)) || closed;
}

static void log_closed(const struct breaker *b)
{
    log_say("%s: the circuit breaker is closed", b->site->conf->source);
}

static void record_hang(const struct breaker *b, struct circuit_failure *f)
{
    if (!b->ended_early || clock_ms() - b->began >= HANG_MS) {
        if (circuit_failed_for_other(ANY_SITE, b->site_key))
            pool_mark(POOL_HANG);
        f->cause = b->site_key;
        (void)circuit_fail(ANY_SITE, f);
    }
    if (!b->ended_early)
        circuit_note_slow(b->type_key, 0);
    fail_circuit(b, b->type_key, f, b->event, "the event type's");
}

/* A session that has survived its failure has had an error from the database, which therefore
 * responds. Silence may still be one handler's, so the site's circuit takes two event types, and
 * a wait that was ended early does not count. */
static void record_failure(const struct breaker *b, struct circuit_failure *f)
{
    struct db *db = b->site->db;

    if (f->fault != CIRCUIT_QUICK)
        record_hang(b, f);
    if (db_connected(db) && database_responds(b))
        log_closed(b);
    if (db_connected(db))
        return;
    if (!b->ended_early)
        fail_circuit(b, b->site_key, f, f->fault == CIRCUIT_QUICK ? b->event : b->type_key,
                     "the site's");
    if (db_server_is_silent(db))
        fail_circuit(b, server_key(b->site->conf), f, 0, "the database server's");
}

static void record_success(const struct breaker *b)
{
    bool closed;

    if (b->stalled)
        circuit_note_slow(b->type_key, (int)(clock_ms() - b->began));
    if (b->probes)
        pool_unmark(probe_mark(b));
    if (b->use != BREAKER_BACKGROUND)
        b->site->wary_until = 0;
    if (!circuits_in_use())
        return;
    closed = b->use != BREAKER_BATCH && circuit_succeed(b->type_key);
    if ((b->use != BREAKER_BACKGROUND && database_responds(b)) || closed)
        log_closed(b);
}

void breaker_leave(struct breaker *b, enum status status, const char *handler_error)
{
    struct circuit_failure failure = {fault_of(b, status, handler_error), status, 0, 0, ""};
    bool background = b->use == BREAKER_BACKGROUND;

    breaker_cancel(b);
    if (failure.fault == CIRCUIT_NO_FAULT) {
        if (!b->defers && status != ST_DB_TIMEOUT)
            record_success(b);
        return;
    }
    if (background && (failure.fault == CIRCUIT_QUICK || !pool_is_shared()))
        return;
    if (failure.fault == CIRCUIT_HANDLER)
        failure.status = ST_DB_TIMEOUT;
    failure.at = background ? 0 : pool_now();
    snprintf(failure.error, sizeof(failure.error), "%.*s", (int)sizeof(failure.error) - 1,
             failure.fault == CIRCUIT_HANDLER ? handler_error : db_failure(b->site->db)->record);
    b->site->wary_until = clock_ms() + CIRCUIT_FAILURE_MS;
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

bool breaker_suspects(const struct site *site, const struct request *r)
{
    return circuits_in_use() && circuit_has_failed(type_key(site_key(site->conf), r));
}

bool breaker_is_wary(const struct site *site)
{
    return clock_left(site->wary_until) > 0 && pool_is_shared();
}
