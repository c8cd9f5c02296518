#include "postgres/queue.h"

#include "common/clock.h"
#include "common/log.h"
#include "common/stop.h"
#include "postgres/wake.h"

#include <stdio.h>
#include <sys/file.h>
#include <unistd.h>

enum {
    CLAIM_MS = 10000,       /* for a claim or a release, and to record a failure */
    SWEEP_MS = 30000,       /* for a sweep */
    SWEEP_EACH_MS = 10000,  /* pause after a sweep, at the least */
    SWEEP_PART = 20,        /* a sweep that took t is followed by a pause of 20 t, at the least */
    BACKOFF_FIRST_MS = 200, /* first pause in an outage */
    AWAKE_MS = 2000,        /* of polling before a sleep: a worker may be writing messages */
    BACKOFF_MAX_MS = 5000,
    DENIED_MS = 60000, /* pause after a rejected login: hosts ban clients that keep trying */
    OBSERVE_MS = 500,
    HEAD_START_MS = 2,
    HEARTBEAT_EACH_MS = 15000,
    HEARTBEAT_GRACE_MS = 2 * HEARTBEAT_EACH_MS, /* so that one heartbeat may be missed */
    HEARTBEAT_WRITE_MS = 1000,
};

extern const char queue_heartbeat_prepare_sql[], queue_heartbeat_write_sql[];

/* Heartbeats record in webhook_workers that a queue is being worked. They are best effort: no
 * failure stops the work. They use only an existing session, and change its deadline. */

/* Returns whether the role may write heartbeats. */
static bool heartbeat_prepare(struct db *db)
{
    struct db_params params = {0};
    struct db_rows *rows = NULL;
    bool writable;

    db_int(&params, db_backend_pid(db));
    writable = db_query(db, queue_heartbeat_prepare_sql, &params, &rows) == ST_OK &&
               db_rows_count(rows) > 0;
    db_rows_free(rows);
    return writable;
}

/* alive_ms: how long the process counts as running without another heartbeat. */
static void heartbeat_write(const struct queue *q, int64_t alive_ms)
{
    struct db_params params = {0};
    struct db_rows *rows = NULL;
    char host[64] = "", process[96];
    int daemon_pid = q->drain ? q->heartbeat->daemon_pid : (int)getpid();

    gethostname(host, sizeof(host) - 1);
    if (daemon_pid == 0)
        snprintf(process, sizeof(process), "%s drain", host);
    else
        snprintf(process, sizeof(process), "%s %d", host, daemon_pid);
    db_text(&params, q->kind->name);
    db_text(&params, process);
    db_bool(&params, daemon_pid != 0 && q->until_ms == INT64_MAX);
    db_int(&params, alive_ms);
    db_until(q->db, clock_ms() + HEARTBEAT_WRITE_MS);
    if (heartbeat_prepare(q->db))
        (void)!db_query(q->db, queue_heartbeat_write_sql, &params, &rows);
    db_rows_free(rows);
}

/* Writes a heartbeat if one is due. Returns whether it used the session. */
static bool heartbeat_send(const struct queue *q)
{
    struct queue_heartbeat *beat = q->heartbeat;

    if (beat == NULL || !db_connected(q->db))
        return false;
    if (clock_left(beat->next) > 0 && beat->backend == db_backend_pid(q->db))
        return false;
    beat->next = clock_ms() + HEARTBEAT_EACH_MS;
    beat->backend = db_backend_pid(q->db);
    heartbeat_write(q,
                    beat->running ? (int64_t)q->work_ms + beat->pause_ms + HEARTBEAT_GRACE_MS : 0);
    return true;
}

/* Records that the process sends no heartbeat for ms, and still counts as running. */
static void heartbeat_pause(const struct queue *q, int ms)
{
    if (q->heartbeat == NULL || !db_connected(q->db))
        return;
    q->heartbeat->next = 0;
    heartbeat_write(q, (int64_t)ms + HEARTBEAT_GRACE_MS);
}

/* Records that the process has stopped working the queue. */
static void heartbeat_end(const struct queue *q)
{
    if (q->heartbeat != NULL && db_connected(q->db))
        heartbeat_write(q, 0);
}

static bool time_is_up(const struct queue *q)
{
    return stop_requested() || clock_left(q->until_ms) == 0 ||
           (q->observer != NULL && q->observer->interrupts(q->observer->self));
}

/* Returns whether this process may poll. Of several idle processes only the holder of the lock
 * polls, so polling costs the same for any number of processes. The kernel releases the lock when
 * the holder dies. */
static bool my_turn(const struct queue *q)
{
    return q->turn_fd < 0 || flock(q->turn_fd, LOCK_EX | LOCK_NB) == 0;
}

static void pass_turn(const struct queue *q)
{
    if (q->turn_fd >= 0)
        flock(q->turn_fd, LOCK_UN);
}

/* Waits for ms. Returns true, and early, once a wake-up is pending on wake_fd (-1: none). */
static bool queue_wait(const struct queue *q, int wake_fd, int ms)
{
    int64_t until = clock_ms() + ms;

    do {
        int step = q->observer != NULL && ms > OBSERVE_MS ? OBSERVE_MS : ms;

        if (q->kind->wait != NULL)
            q->kind->wait(q, wake_fd, step);
        else
            (void)!stop_wait(wake_fd, step);
        if (wake_pending(wake_fd))
            return true;
        ms = clock_left(until);
    } while (ms > 0 && !time_is_up(q));
    return false;
}

/* What an idle process knows about wake-ups. */
struct idler {
    struct wake_pace pace;
    bool woken; /* the last wait ended with a wake-up */
};

/* Waits for ms, or until this process has taken a wake-up. The process whose turn it is gets a head
 * start, because its session is ready. The others step in if it is busy. */
static void wait_for_work(const struct queue *q, struct idler *idler, int ms)
{
    int64_t until = clock_ms() + ms;
    int pause = wake_pace_pause(&idler->pace);

    idler->woken = false;
    if (pause > 0)
        (void)queue_wait(q, -1, pause < ms ? pause : ms);
    while (!idler->woken && clock_left(until) > 0 && !time_is_up(q) &&
           queue_wait(q, q->wake_fd, clock_left(until))) {
        if (!my_turn(q))
            (void)queue_wait(q, -1, HEAD_START_MS);
        idler->woken = wake_take(q->wake_fd);
    }
}

static void queue_finish(const struct queue *q)
{
    if (q->kind->finish != NULL)
        q->kind->finish(q);
}

static enum status connect_for(const struct queue *q, int for_ms)
{
    db_until(q->db, clock_ms() + for_ms);
    return db_ready(q->db);
}

/* Prepares the session for the next step, after a heartbeat if one is due. */
static enum status ready(const struct queue *q, int for_ms)
{
    enum status status = connect_for(q, for_ms);

    return status == ST_OK && heartbeat_send(q) ? connect_for(q, for_ms) : status;
}

/* Claims a batch. If that fails or times out, claims a single row: the payloads may be too
 * large together. */
static enum status queue_claim(const struct queue *q, int *count)
{
    enum status status = ready(q, CLAIM_MS);

    if (status != ST_OK)
        return status;
    status = q->kind->claim(q, q->batch, count);
    if ((status != ST_DB_SQL && status != ST_DB_TIMEOUT) || q->batch == 1)
        return status;
    status = ready(q, CLAIM_MS);
    return status == ST_OK ? q->kind->claim(q, 1, count) : status;
}

/* Returns whether the i-th claim may be worked. Its work must end before the lease does. The first
 * claim only needs an unexpired lease, which it may lack if the process was suspended. */
static bool may_begin(const struct queue *q, int i, int64_t claimed)
{
    int64_t held = clock_ms() - claimed;

    return i == 0 ? held < q->lease_ms : held < q->lease_ms - q->work_ms && !time_is_up(q);
}

enum status process_next(const struct queue *q, int *count)
{
    int64_t claimed = clock_ms();
    int claims = 0, i = 0;
    enum status status;

    *count = 0;
    status = queue_claim(q, &claims);
    if (status != ST_OK)
        return status;
    if (claims > 0)
        pass_turn(q);
    if (claims > 0 && q->observer != NULL && q->observer->claimed != NULL)
        q->observer->claimed(q->observer->self);
    while (status == ST_OK && i < claims && may_begin(q, i, claimed)) {
        status = ready(q, q->work_ms + CLAIM_MS); /* begin nothing in an outage */
        if (status == ST_OK)
            i += q->kind->work(q, i);
    }
    /* without a session, the rows are due again when the lease ends */
    q->kind->release(q, i < claims && ready(q, CLAIM_MS) == ST_OK ? i : claims);
    *count = i;
    return status;
}

/* Dead-letters the rows that have used up their attempts. *next: when to sweep again. A sweep that
 * takes too long is logged, and is no failure. With little time left a sweep takes no longer than a
 * claim. */
static enum status queue_sweep(const struct queue *q, int64_t *next)
{
    int64_t began = clock_ms(), pause;
    int dead_lettered = 0;
    enum status status = ready(q, clock_left(q->until_ms) < CLAIM_MS ? CLAIM_MS : SWEEP_MS);

    if (status != ST_OK)
        return status;
    status = q->kind->sweep(q, &dead_lettered);
    pause = (clock_ms() - began) * SWEEP_PART;
    *next = clock_ms() + (pause > SWEEP_EACH_MS ? pause : SWEEP_EACH_MS);
    if (status == ST_DB_TIMEOUT) {
        log_say("timed out checking for %s to dead-letter (%s)", q->kind->name, db_error(q->db));
        return ST_OK;
    }
    if (status == ST_OK && dead_lettered > 0)
        log_say("%d %s reached the attempt limit and were dead-lettered: see hookonce review",
                dead_lettered, q->kind->name);
    return status;
}

/* Waits while the database is unavailable, with exponential backoff. Only the first wait is logged.
 */
static void wait_for_database(const struct queue *q, enum status status, int64_t earlier_failures)
{
    int ms = (int)backoff_ms(BACKOFF_FIRST_MS, BACKOFF_MAX_MS, earlier_failures);

    if (earlier_failures == 0)
        log_say("%s (%s): retrying", status_text(status), db_error(q->db));
    pass_turn(q); /* another process may still have a session */
    (void)queue_wait(q, -1, status == ST_DB_DENIED ? DENIED_MS : ms);
}

/* Checks that commits are confirmed. While the synchronous standby is down, each claim would be
 * committed on the primary alone and use up an attempt without any work. */
static enum status queue_probe(const struct queue *q)
{
    static const struct db_limits limits = {.statement_ms = 5000, .lock_ms = 2000};
    struct db_rows *rows = NULL;
    enum status status = ready(q, CLAIM_MS);

    if (status == ST_OK)
        status = db_transaction(q->db, &limits, q->kind->probe_sql, NULL, &rows);
    db_rows_free(rows);
    return status;
}

/* Claims and works a batch. Probes and sweeps first if a sweep is due, as it always is after a
 * failure. */
static enum status next_batch(const struct queue *q, int64_t *next_sweep, int *count)
{
    enum status status = ST_OK;

    *count = 0;
    if (clock_ms() >= *next_sweep) {
        status = queue_probe(q);
        if (status == ST_OK)
            status = queue_sweep(q, next_sweep);
    }
    if (status == ST_OK)
        status = process_next(q, count);
    if (status != ST_OK)
        *next_sweep = 0;
    return status;
}

enum status queue_drain(const struct queue *q, int64_t *next_sweep)
{
    enum status status = ST_OK;
    int count = 1;

    while (status == ST_OK && count > 0 && !time_is_up(q))
        status = next_batch(q, next_sweep, &count);
    queue_finish(q);
    return status;
}

int queue_until_due(const struct queue *q, int ms)
{
    struct db_rows *rows = NULL;
    int64_t due = 0;

    if (ready(q, CLAIM_MS) == ST_OK && db_query(q->db, q->kind->next_due_sql, NULL, &rows) == ST_OK)
        due = db_value(rows, 0, 0) != NULL ? db_number(rows, 0, 0) : ms;
    db_rows_free(rows);
    return due < ms ? (int)due : ms;
}

/* Sleeps without a session, so that the database can suspend. Each pause is four times the idle
 * time so far, until idle_poll_ms limits it. Returns false if work is due too soon. */
static bool queue_sleep(const struct queue *q, struct idler *idler, int64_t idle_ms)
{
    int ms = clock_until_multiple(q->idle_poll_ms);

    if (4 * idle_ms < ms)
        ms = (int)(4 * idle_ms);
    if (clock_left(q->until_ms) < ms)
        ms = clock_left(q->until_ms);
    ms = queue_until_due(q, ms);
    if (ms <= QUEUE_POLL_MS)
        return false;
    heartbeat_pause(q, ms);
    db_close(q->db);
    wait_for_work(q, idler, ms);
    if (time_is_up(q))
        (void)!connect_for(q, AWAKE_MS); /* for the last heartbeat */
    return true;
}

static enum status queue_poll(const struct queue *q)
{
    int64_t next_sweep = 0, worked = clock_ms(), awake = worked, failures = 0;
    struct idler idler = {.pace.processes = q->processes};
    int count = 0;
    enum status status;

    while (!time_is_up(q)) {
        /* a process that just had work, or was woken, claims without a turn */
        if (count == 0 && !idler.woken && !my_turn(q)) {
            (void)heartbeat_send(q);
            wait_for_work(q, &idler, QUEUE_POLL_MS);
            continue;
        }
        status = next_batch(q, &next_sweep, &count);
        (void)wake_listen(q->wake_fd, q->db, q->kind->name);
        if (idler.woken)
            wake_pace_count(&idler.pace, count > 0);
        idler.woken = false;
        if (status != ST_OK) {
            wait_for_database(q, status, failures++);
            count = 0;
            continue;
        }
        if (failures > 0)
            log_say("the database is available again");
        failures = 0;
        if (count > 0) {
            worked = awake = clock_ms();
        } else if (q->idle_poll_ms > 0 && clock_ms() - awake >= AWAKE_MS &&
                   queue_sleep(q, &idler, clock_ms() - worked)) {
            awake = clock_ms();
            next_sweep = 0;
        } else {
            wait_for_work(q, &idler, QUEUE_POLL_MS);
        }
    }
    queue_finish(q);
    return ST_OK;
}

void queue_beat(const struct queue *q)
{
    (void)heartbeat_send(q);
}

void queue_leave(const struct queue *q)
{
    heartbeat_end(q);
}

enum status queue_run(const struct queue *q)
{
    int64_t next_sweep = 0;
    enum status status = q->drain ? queue_drain(q, &next_sweep) : queue_poll(q);

    if (status == ST_OK) /* else db_error must stay, and the heartbeat expires */
        heartbeat_end(q);
    return status;
}
