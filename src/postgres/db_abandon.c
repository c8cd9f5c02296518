#include "db_abandon.h"

#include "common/clock.h"
#include "common/detach.h"

#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <unistd.h>

enum {
    LIFETIME_SECONDS = 5, /* to cancel, and again to terminate */
    /* PgBouncer 1.18 crashes if a cancel request for a hung server outlives its client. No more
     * requests can hang than it has connections to that server. */
    POOLER_SECONDS = 3600,
    ROUNDS = 3, /* the backend may be between two transactions, or no connection slot free yet */
    PAUSE_MS = 100,
    PID_MAX = 1 << 22, /* on Linux */
};

/* Terminates the backend that holds the session's marker. A pid would not do: a pooler reassigns
 * backends, and pids are reused. The login role may always signal its own backends. */
static const char terminate_sql[] = "SET LOCAL role TO NONE;\n"
                                    "SET LOCAL search_path TO pg_catalog;\n"
                                    "SELECT pg_terminate_backend(pid) FROM pg_locks\n"
                                    " WHERE locktype = 'advisory' AND objsubid = 1 AND granted\n"
                                    "   AND (classid::bigint << 32 | objid::bigint) = %" PRId64;

/* PgBouncer names a random number as the backend's pid. */
static bool is_behind_pooler(const struct db *db)
{
    int pid = db->pq->PQbackendPID(db->abandoned);

    return pid < 0 || pid > PID_MAX;
}

/* A cancel request needs no connection slot. It precedes the close, after which a pooler could not
 * route it. */
static void cancel_statement(const struct db *db)
{
    PGcancel *cancel = db->pq->PQgetCancel(db->abandoned);
    char error[256];

    if (cancel != NULL)
        db->pq->PQcancel(cancel, error, sizeof(error));
    db->pq->PQfreeCancel(cancel);
}

/* The lifetime of the process bounds the wait. */
static void run_blocking(const struct db *db, const char *sql)
{
    PGresult *result;

    if (!db->pq->PQsendQuery(db->conn, sql))
        return;
    while ((result = db->pq->PQgetResult(db->conn)) != NULL)
        db->pq->PQclear(result);
}

/* Cancels, then terminates: a function can trap the cancellation. */
static void end_backend(void *session)
{
    struct db *db = session;
    char sql[sizeof(terminate_sql) + 20];

    snprintf(sql, sizeof(sql), terminate_sql, db->marker);
    db_on_stall(db, NULL, NULL); /* it belongs to the parent */
    if (is_behind_pooler(db))
        alarm(POOLER_SECONDS);
    cancel_statement(db);
    alarm(LIFETIME_SECONDS);
    db->pq->PQfinish(db->abandoned);
    db_until(db, clock_ms() + LIFETIME_SECONDS * 1000);
    for (int round = 0; round < ROUNDS && !db_denied(db); round++) {
        poll(NULL, 0, round > 0 ? PAUSE_MS : 0);
        if (db_ready(db) == ST_OK)
            run_blocking(db, sql);
    }
    session_hang_up(db);
}

/* Keeps PQfinish from ending the connection, which now belongs to the other process. */
static void disown_socket(int fd)
{
    int null = open("/dev/null", O_RDWR | O_CLOEXEC);

    if (null < 0)
        return;
    dup2(null, fd);
    close(null);
}

void abandon_backend(struct db *db)
{
    int fd;

    if (db->abandoned == NULL)
        return;
    fd = db->pq->PQsocket(db->abandoned);
    if (detach_run(end_backend, db, fd, LIFETIME_SECONDS) && fd >= 0)
        disown_socket(fd);
    db->pq->PQfinish(db->abandoned);
    db->abandoned = NULL;
}
