#include "heartbeat.h"

#include "common/clock.h"

#include <stdio.h>
#include <unistd.h>

enum { EACH_MS = 15000, WRITE_MS = 1000 };

extern const char heartbeat_prepare_sql[], heartbeat_write_sql[];

static bool prepare(struct db *db)
{
    struct db_params params = {0};
    struct db_rows *rows = NULL;
    bool writable;

    db_int(&params, db_backend_pid(db));
    writable =
        db_query(db, heartbeat_prepare_sql, &params, &rows) == ST_OK && db_rows_count(rows) > 0;
    db_rows_free(rows);
    return writable;
}

static void write_beat(const struct queue *q, int64_t alive_ms)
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
    db_until(q->db, clock_ms() + WRITE_MS);
    if (prepare(q->db))
        (void)!db_query(q->db, heartbeat_write_sql, &params, &rows);
    db_rows_free(rows);
}

bool heartbeat_send(const struct queue *q)
{
    struct queue_heartbeat *beat = q->heartbeat;

    if (beat == NULL || !db_connected(q->db))
        return false;
    if (clock_left(beat->next) > 0 && beat->backend == db_backend_pid(q->db))
        return false;
    beat->next = clock_ms() + EACH_MS;
    beat->backend = db_backend_pid(q->db);
    write_beat(q, beat->running ? (int64_t)q->work_ms + beat->pause_ms + EACH_MS + EACH_MS : 0);
    return true;
}

void heartbeat_pause(const struct queue *q, int ms)
{
    if (q->heartbeat == NULL || !db_connected(q->db))
        return;
    q->heartbeat->next = 0;
    write_beat(q, (int64_t)ms + EACH_MS + EACH_MS);
}

void heartbeat_end(const struct queue *q)
{
    if (q->heartbeat != NULL && db_connected(q->db))
        write_beat(q, 0);
}
