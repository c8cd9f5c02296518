#include "drain.h"

#include "admin/alerts.h"
#include "common/clock.h"
#include "common/digest.h"
#include "common/log.h"
#include "common/stop.h"
#include "outbox/dispatch.h"
#include "sites/breaker.h"
#include "worker/worker.h"

/* Later events wait while a drainer is busy, so its timeouts are limited. */
enum { CONNECT_MS = 1000, TIMEOUT_MAX_MS = 60000 /* for a sink */ };

/* Each request starts a drain, so none lingers for a sink with a low rate: that is left to cron.
 */
enum { PATIENCE_MS = 250 };

/* While a drain waits for a delayed forward, it looks for other work at this interval. */
enum { AWAIT_MS = 250 };

/* Batches are small, so that a process that the host kills loses few attempts. */
static struct claim_policy receipt_policy(const struct conf *conf)
{
    struct claim_policy policy = claim_policy_default;

    policy.batch = 4;
    policy.limits = (struct db_limits){.statement_ms = 4000, .lock_ms = 1000};
    claim_policy_configure(&policy, (struct retry_keys){conf, .loaded = true});
    return policy;
}

/* Returns whether the drain also sends messages. It does not if no sink is usable, or if one
 * is of type stdout, because this process has no standard output. */
static bool sends_messages(const struct site *site)
{
    return conf_can_dispatch(site->conf) && !conf_has_sink(site->conf, SINK_STDOUT);
}

/* Returns the pool that keeps its connections from one drain to the next; NULL without memory. */
static struct sink_pool *own_pool(void)
{
    static struct sink_pool *pool;

    if (pool == NULL)
        pool = sink_pool_new();
    return pool;
}

static enum status drain_queue(struct queue queue, int64_t until, int64_t *next_due)
{
    struct queue_heartbeat heartbeat = {.running = false};

    queue.frequent = true;
    queue.heartbeat = &heartbeat;
    queue.until_ms = until;
    return queue_drain(&queue, next_due);
}

static enum status send_messages(struct site *site, int64_t until, int64_t *next_due)
{
    struct outbox_policy policy = outbox_policy_default;
    struct dispatcher *dispatcher;
    enum status status;

    policy.patience_ms = PATIENCE_MS;
    if (site->persistent)
        policy.timeout_max_ms = TIMEOUT_MAX_MS;
    else /* a later request starts a process of its own */
        policy.poll_ms = QUEUE_POLL_MAX_MS;
    dispatcher = dispatch_new(&policy, site->conf, own_pool(), site->db);
    if (dispatcher == NULL)
        return ST_NOMEM;
    status = drain_queue(dispatch_queue(dispatcher), until, next_due);
    dispatch_free(dispatcher);
    return status;
}

/* A request that an endpoint rejects starts no drain: forgeries must cost the database nothing. */
bool drain_is_due(const struct site *site)
{
    return site->conf->drain_ms > 0 && site->drain_requested && !db_denied(site->db) &&
           !breaker_is_wary(site);
}

/* Sites may share a file, and differ in its env: values. */
uint64_t drain_key(const struct site *site)
{
    const char *schema = db_schema(site->db);

    return digest_quick(site->conf->source) ^ digest_quick(site->conf->database) ^
           digest_quick(schema != NULL ? schema : "");
}

/* *next_due: the clock_ms at which another message is due; unchanged if none are sent. */
static enum status drain_once(struct site *site, int64_t until, int64_t *next_due)
{
    const bool sends = sends_messages(site);
    const struct claim_policy policy = receipt_policy(site->conf);
    struct worker worker;
    enum status status;

    status = drain_queue(worker_queue(&worker, &policy, site->db),
                         sends ? clock_half(until) : until, NULL);
    return status == ST_OK && sends ? send_messages(site, until, next_due) : status;
}

/* Pauses and returns true if a delayed forward may become due before the drain ends. It would
 * otherwise wait for the next request or for cron. */
static bool await_delay(const struct conf *conf, int64_t next_due, int64_t until)
{
    const int left = clock_left(next_due);

    if (next_due >= until || !conf_has_delay(conf))
        return false;
    stop_wait(-1, left > 0 && left < AWAIT_MS ? left : AWAIT_MS);
    return !stop_requested() && clock_left(until) > 0;
}

void drain_queues(struct site *site)
{
    int64_t until, next_due = INT64_MAX;
    enum status status;

    db_until(site->db, clock_ms() + CONNECT_MS);
    status = db_ready(site->db);
    until = clock_ms() + site->conf->drain_ms;
    if (status == ST_OK) {
        do
            status = drain_once(site, until, &next_due);
        while (status == ST_OK && await_delay(site->conf, next_due, until));
    }
    if (status != ST_OK && status != site->drained) /* a lasting failure is logged once */
        log_say("after the response: %s: %s", status_text(status), db_error(site->db));
    site->drained = status;
}

static bool starts_alerts(const struct site *site)
{
    return site->healthz_requested && site->conf->alerts.via_healthz;
}

void drain_start_alerts(struct site *site)
{
    if (starts_alerts(site))
        alerts_run_detached(site->conf);
    site->healthz_requested = false;
}

static bool replays_spool(const struct site *site)
{
    return !db_denied(site->db) && spool_replay_pending(site->conf);
}

bool drain_wanted(const struct site *site)
{
    return drain_is_due(site) || replays_spool(site) || starts_alerts(site);
}

/* A request for healthz is cron itself, so no provider waits for its process. */
void drain_site(struct site *site, bool detached)
{
    const bool may_wait = detached || site->healthz_requested;

    drain_start_alerts(site);
    if (replays_spool(site))
        spool_replay_once(site->conf, site->db);
    if (may_wait && drain_is_due(site))
        drain_queues(site);
}
