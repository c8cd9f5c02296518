#include "heartbeat.h"

#include "common/clock.h"
#include "upkeep.h"

#include <stdio.h>
#include <unistd.h>

enum {
    EACH_MS = 15000,
    GRACE_MS = 2 * EACH_MS, /* so that a heartbeat may wait for the next poll */
    WRITE_MS = 1000,
};

extern const char heartbeat_prepare_sql[], heartbeat_write_sql[];

/* Returns whether the statement has succeeded with a row. */
static bool run(struct db *db, const char *sql, const struct db_params *params)
{
    static const struct db_limits limits = {.expendable = true};
    struct db_rows *rows = NULL;
    bool has_row =
        db_transaction(db, &limits, sql, params, &rows) == ST_OK && db_rows_count(rows) > 0;

    db_rows_free(rows);
    return has_row;
}

/* Returns whether the role may write heartbeats. */
static bool prepare(struct queue_heartbeat *beat, struct db *db)
{
    struct db_params params = {0};

    if (beat->backend == db_backend_pid(db) && clock_left(beat->next_check) > 0)
        return true;
    beat->backend = db_backend_pid(db);
    db_int(&params, beat->backend);
    beat->next_check =
        run(db, heartbeat_prepare_sql, &params) ? clock_ms() + UPKEEP_SECONDS * 1000 : 0;
    return beat->next_check != 0;
}

/* alive_ms: how long the process counts as running without another heartbeat. */
static void heartbeat_write(const struct queue *q, int64_t alive_ms)
{
    struct db_params params = {0};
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
    db_until(q->db, clock_ms() + WRITE_MS);
    if (prepare(q->heartbeat, q->db))
        (void)run(q->db, heartbeat_write_sql, &params);
}

bool heartbeat_send(const struct queue *q)
{
    struct queue_heartbeat *beat = q->heartbeat;

    if (beat == NULL || !beat->running || !db_connected(q->db))
        return false;
    if (clock_left(beat->next) > 0 && beat->backend == db_backend_pid(q->db))
        return false;
    beat->next = clock_ms() + EACH_MS;
    heartbeat_write(q, (int64_t)q->work_ms + beat->pause_ms + GRACE_MS);
    return true;
}

void heartbeat_pause(const struct queue *q, int ms)
{
    if (q->heartbeat == NULL || !db_connected(q->db))
        return;
    q->heartbeat->next = 0;
    heartbeat_write(q, (int64_t)ms + GRACE_MS);
}

bool heartbeat_awaits_upkeep(const struct queue *q)
{
    return q->heartbeat != NULL && !q->heartbeat->running;
}

void queue_leave(const struct queue *q)
{
    if (q->heartbeat != NULL && db_connected(q->db))
        heartbeat_write(q, 0);
}
