#ifndef HOOKONCE_FAULTS /* static analysis compiles this file with the release flags */
#define HOOKONCE_FAULTS
#endif
#include "postgres/fault.h"

#include "db_session.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

enum { ARRIVE_US = 1500 }; /* microseconds that the server has to finish what was sent */

/* Returns whether a fault is due at this point. *what: the fault. */
static bool reached(const char *name, const char **what)
{
    static int count;
    const char *fault = getenv("HOOKONCE_FAULT"), *log = getenv("HOOKONCE_FAULT_LOG");
    FILE *file;

    if (fault == NULL || (++count != atoi(fault) && atoi(fault) != 0))
        return false;
    file = log == NULL ? NULL : fopen(log, "a");
    if (file != NULL) {
        fprintf(file, "%.*s\n", (int)strcspn(name, "\n("), name);
        fclose(file);
    }
    if (atoi(fault) == 0)
        return false;
    *what = strchr(fault, ':') + 1;
    usleep(ARRIVE_US);
    return true;
}

static void cut_connection(int fd)
{
    int null;

    if (fd < 0 || shutdown(fd, SHUT_RDWR) == 0)
        return;
    null = open("/dev/null", O_RDWR); /* fd is a pipe */
    dup2(null, fd);
    close(null);
}

static void act(const char *what, int fd)
{
    if (strcmp(what, "kill") == 0)
        raise(SIGKILL);
    else if (strcmp(what, "stop") == 0)
        raise(SIGSTOP);
    else if (strcmp(what, "cut") == 0)
        cut_connection(fd);
}

void fault_point(const char *name, int fd)
{
    const char *what;

    if (reached(name, &what))
        act(what, fd);
}

/* Sends what libpq holds back. */
static void send_held_back(const struct db *db)
{
    struct pollfd p = {db->pq->PQsocket(db->conn), POLLOUT, 0};

    while (db->pq->PQflush(db->conn) > 0 && poll(&p, 1, 1000) > 0)
        continue;
}

void fault_statement(struct db *db, const char *sql)
{
    static const char full[] = "DO $$ BEGIN RAISE SQLSTATE '53100' USING MESSAGE ="
                               " 'could not extend file: No space left on device'; END $$";
    const char *what;

    send_held_back(db);
    if (!reached(sql, &what))
        return;
    /* the server's failure takes the place of the statement's result */
    if (strcmp(what, "refuse") == 0)
        db->pq->PQsendQueryParams(db->conn, full, 0, NULL, NULL, NULL, NULL, 0);
    else
        act(what, db->pq->PQsocket(db->conn));
}
