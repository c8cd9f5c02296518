/* A daemon's loop: waits between the steps of queue.c, for work and for the database. */
#include "queue_step.h"

#include "common/clock.h"
#include "common/log.h"
#include "common/stop.h"
#include "heartbeat.h"
#include "postgres/wake.h"

enum {
    BACKOFF_FIRST_MS = 200, /* first pause in an outage */
    BACKOFF_MAX_MS = 5000,
    DENIED_MS = 60000, /* pause after a rejected login: hosts ban clients that keep trying */
    AWAKE_MS = 2000,   /* of polling before a sleep: a worker may be writing messages */
    OBSERVE_MS = 500,
    HEAD_START_MS = 2,
};

/* Waits for ms. Returns true, and early, once a wake-up is pending on wake_fd (-1: none). */
static bool queue_wait(const struct queue *q, int wake_fd, int ms)
{
    int64_t until = clock_ms() + ms;

    do {
        int step = q->observer != NULL && ms > OBSERVE_MS ? OBSERVE_MS : ms;

        if (q->kind->wait != NULL)
            q->kind->wait(q, wake_fd, step);
        else
            stop_wait(wake_fd, step);
        if (wake_pending(wake_fd))
            return true;
        ms = clock_left(until);
    } while (ms > 0 && !queue_must_end(q));
    return false;
}

/* What a process knows while it waits. Times are clock_ms. */
struct idler {
    struct queue_state state;
    int64_t started_at;
    int64_t alert_since; /* the last sign that work may follow */
    int64_t awake_since; /* the end of the last work or sleep */
    struct wake_pace pace;
    bool looked; /* the last step began with a look */
    bool woken;  /* the last wait ended with a wake-up */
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
    while (!idler->woken && clock_left(until) > 0 && !queue_must_end(q) &&
           queue_wait(q, q->wake_fd, clock_left(until))) {
        if (!queue_take_turn(q))
            (void)queue_wait(q, -1, HEAD_START_MS);
        idler->woken = wake_take(q->wake_fd);
    }
}

/* Waits while the database is unavailable, with exponential backoff. Only the first wait is logged.
 */
static void wait_for_database(const struct queue *q, enum status status, int64_t earlier_failures)
{
    int ms = (int)backoff_ms(BACKOFF_FIRST_MS, BACKOFF_MAX_MS, earlier_failures);

    if (earlier_failures == 0)
        log_say("%s (%s): retrying", status_text(status), db_error(q->db));
    queue_pass_turn(q); /* another process may still have a session */
    (void)queue_wait(q, -1, status == ST_DB_DENIED ? DENIED_MS : ms);
}

/* Returns ms, or less if a known row is due sooner or the time is up. */
static int limit_pause(const struct queue *q, const struct idler *idler, int64_t ms)
{
    int64_t next_due = idler->state.outlook.next_due;
    int left = clock_left(next_due < q->until_ms ? next_due : q->until_ms);

    return ms < left ? (int)ms : left;
}

/* Sleeps without a session, so that the database can suspend. Each pause is four times the idle
 * time so far, until idle_poll_ms limits it. Returns false if work is due too soon. */
static bool queue_sleep(const struct queue *q, struct idler *idler)
{
    int64_t idle_since = idler->state.worked_at != 0 ? idler->state.worked_at : idler->started_at;
    int ms = limit_pause(q, idler, 4 * (clock_ms() - idle_since));

    if (clock_until_multiple(q->idle_poll_ms) < ms)
        ms = clock_until_multiple(q->idle_poll_ms);
    if (ms <= QUEUE_POLL_MS)
        return false;
    heartbeat_pause(q, ms);
    db_close(q->db);
    wait_for_work(q, idler, ms);
    idler->alert_since = idler->awake_since = clock_ms();
    db_until(q->db, clock_ms() + AWAKE_MS);
    if (queue_must_end(q) && db_ready(q->db) != ST_OK) /* for the last heartbeat */
        db_close(q->db);
    return true;
}

/* Waits while another process polls. That one may not know of a retry that this one has scheduled,
 * so the wait also ends when a known row is due. */
static void wait_for_turn(const struct queue *q, struct idler *idler)
{
    do {
        (void)heartbeat_send(q);
        wait_for_work(q, idler, QUEUE_POLL_MS);
    } while (!idler->woken && !queue_take_turn(q) &&
             clock_left(idler->state.outlook.next_due) > 0 && !queue_must_end(q));
    idler->alert_since = clock_ms();
}

/* A process opens no session until it is needed. */
static void wait_to_connect(const struct queue *q, struct idler *idler)
{
    idler->state.outlook.next_due = INT64_MAX;
    if (!queue_take_turn(q))
        wait_for_turn(q, idler);
}

/* Each pause is half as long as the time without a sign of work. */
static void wait_for_poll(const struct queue *q, struct idler *idler)
{
    int64_t half = (clock_ms() - idler->alert_since) / 2;
    int ms = limit_pause(q, idler, half < QUEUE_POLL_MAX_MS ? half : QUEUE_POLL_MAX_MS);

    wait_for_work(q, idler, ms > QUEUE_POLL_MS ? ms : QUEUE_POLL_MS);
}

/* Just after work, a process leaves the turn to another, whose session is then ready if more comes.
 */
static void wait_while_idle(const struct queue *q, struct idler *idler)
{
    bool sleepy = q->idle_poll_ms > 0 && clock_ms() - idler->awake_since >= AWAKE_MS;

    if (!idler->looked || !queue_take_turn(q))
        wait_for_turn(q, idler);
    else if (!sleepy || !queue_sleep(q, idler))
        wait_for_poll(q, idler);
}

/* After work or a wake-up, claims without a look. So it does while looks are slow and work was
 * recent, because a claim can start from a remembered position. */
static enum status poll_once(const struct queue *q, struct idler *idler, bool *worked)
{
    bool expects_work =
        *worked || idler->woken ||
        (!rescan_due(&idler->state.looks, false) && clock_ms() - idler->state.worked_at < AWAKE_MS);
    enum status status = queue_step(q, &idler->state, !expects_work, worked);

    idler->looked = !expects_work;
    (void)wake_listen(q->wake_fd, q->db, q->kind->name);
    if (idler->woken)
        wake_pace_count(&idler->pace, *worked);
    if (*worked)
        idler->awake_since = clock_ms();
    if (*worked || idler->woken || status != ST_OK)
        idler->alert_since = clock_ms();
    idler->woken = false;
    return status;
}

static enum status queue_poll(const struct queue *q)
{
    struct idler idler = {.pace.processes = q->processes};
    int64_t failures = 0;
    bool worked = false;

    idler.started_at = idler.alert_since = idler.awake_since = clock_ms();
    wait_to_connect(q, &idler);
    while (!queue_must_end(q)) {
        enum status status = poll_once(q, &idler, &worked);

        if (status != ST_OK) {
            wait_for_database(q, status, failures++);
            wait_to_connect(q, &idler);
            worked = false;
            continue;
        }
        if (failures > 0)
            log_say("the database is available again");
        failures = 0;
        if (!worked)
            wait_while_idle(q, &idler);
    }
    queue_finish(q);
    return ST_OK;
}

enum status queue_run(const struct queue *q)
{
    TRY(q->drain ? queue_drain(q, NULL) : queue_poll(q));
    if (!q->drain && queue_continues(q) && !stop_requested())
        heartbeat_pause(q, 0); /* a process that only reloads is still running */
    else
        queue_leave(q); /* not after a failure, which must stay: the heartbeat expires then */
    return ST_OK;
}
