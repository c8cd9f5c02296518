/* db_session.h: the session behind db.h, for the files db*.c alone: state, waiting for the socket
 * under the deadline, hanging up. */
#ifndef HOOKONCE_DB_SESSION_H
#define HOOKONCE_DB_SESSION_H

#include "db_files.h"
#include "db_hosts.h"
#include "postgres/db.h"
#include "pq.h"

#define SESSION_STATEMENTS 64
#define SESSION_QUEUES     2
#define DB_SCHEMA_MAX      64 /* bytes of a name in PostgreSQL, with the NUL */

/* A statement that was used before. */
struct prepared {
    const char *sql;
    char name[40];     /* in the server's session; "" while the statement is not prepared */
    unsigned parses;   /* number of names used up so far */
    int confirmations; /* consecutive queries that found the name: see db_prepared.c */
};

/* The state of the schema gate (db_gate.h). It describes a schema, not a connection. */
struct gate {
    bool off;          /* see db_require_schema */
    bool passed;       /* the version was checked since the last login */
    bool by_catalogue; /* the role sees no row of hookonce_versions */
    int version;       /* that the last check found; 0: none yet */
    uint64_t inbox;    /* a hash that identifies the inbox (wake.h); 0: not known yet */

    /* Row-level security (db_policies.h). */
    bool receiver;      /* see db_set_receiver */
    bool secured;       /* it applies to one of the tables */
    int64_t handlers;   /* the oid of webhook_handlers */
    int64_t refresh_at; /* when to read the policies again (clock.h, milliseconds) */
    char hidden[1024];  /* the tables and views with hidden rows, separated by spaces */
};

/* What a sender of wake-ups knows about the listeners of one queue. */
struct wake_slots {
    unsigned empty;  /* a bit for each slot without a listener */
    int64_t scan_at; /* when to try all slots again (clock.h, milliseconds) */
};

/* The state of wake.h. Like the gate, it describes a schema. */
struct wake_sender {
    struct wake_slots slots[SESSION_QUEUES];
    bool holds_workers;
    int put_off; /* flags for wake_send */
};

/* The state of db_plans.h. It describes a schema too. */
enum planned_table { PLANNED_INBOX, PLANNED_OUTBOX, PLANNED_TABLES };
struct plans {
    int64_t bytes[PLANNED_TABLES]; /* the smallest size with a cached plan; 0: not measured yet */
    enum planned_table to_check;
    bool need_check;
    bool are_stale;
};

/* How a session finds out whether its database is read-only (db_read_only_steps.h). */
enum read_only_check {
    READ_ONLY_FIRST,   /* the exact check, whose result chooses one of the next two */
    READ_ONLY_WATCH,   /* nothing has said read-only so far */
    READ_ONLY_EXACT,   /* something has */
    READ_ONLY_SESSION, /* the role may not read the catalogue */
};

struct db {
    const struct pq *pq; /* NULL until the first connection */
    PGconn *conn;        /* NULL: no session */
    bool busy;           /* the backend may be running what was sent */
    bool any_encoding;   /* see db_allow_any_encoding */
    PGconn *abandoned;   /* was closed while busy: see db_abandon.h */
    int64_t marker;      /* random key of the advisory lock that the session's transactions hold */
    bool unreplicated;   /* the server stopped waiting for the synchronous standby */
    bool standby;        /* the server rejected BEGIN READ WRITE */
    bool has_formats; /* of db_query, for the rest of the open transaction: see db_limits.reports */
    bool resend;      /* repeat the transaction: what it must send has just changed */
    struct gate gate;
    struct wake_sender wake;
    struct plans plans;
    enum read_only_check read_only_check;
    bool discards_writes;    /* see db_discard_writes */
    bool obeys_read_only;    /* see db_obey_read_only */
    bool serves_one_request; /* see db_serve_one_request */

    char *conninfo;
    const char *name;    /* application_name, unless the connection string has one */
    int64_t deadline;    /* clock.h, milliseconds */
    bool unprepared;     /* prepare no statement */
    bool shared;         /* behind a pooler that passes on the names of prepared statements */
    bool names_queried;  /* the last transaction first queried the prepared names */
    int64_t begun;       /* when the last transaction began (clock.h, milliseconds) */
    bool denied;         /* the last connection was rejected permanently */
    bool needs_inbox;    /* see db_require_inbox */
    bool silent;         /* see db_server_is_silent */
    bool lacks_password; /* the last rejected login had no password, and the server wants one */
    bool lacks_sslmode;  /* of struct db_trust, for the last connection */
    bool is_public;      /* that connection verifies its server because the address is public */
    bool unverified;     /* see db_unverified */
    bool as_root;        /* the last rejected login was for the role root */
    bool warm;           /* the session has run a statement of the list below */
    uint64_t completed;  /* see db_statements_completed */
    int prepared_count;  /* statements so far, also of sessions that were closed idle */
    struct prepared prepared[SESSION_STATEMENTS];
    char path[DB_PATH_MAX];     /* the search_path that the connection string gives, or "" */
    char schema[DB_SCHEMA_MAX]; /* put before the search_path; "": none */
    struct db_failure failure;
    char file_problem[DB_FILE_PROBLEM_MAX];          /* see db_file_problem */
    char ca_file[200];                               /* of the last connection, for messages */
    bool (*keep_waiting)(void *self, int waited_ms); /* see db_on_stall */
    void *waiter;
};

/* Ends the session without waiting. A busy connection is left to abandon_backend. */
void session_hang_up(struct db *db);
/* Keeps libpq's message and hangs up. Always returns ST_DB_LOST. */
enum status session_lost(struct db *db);
/* Waits for the socket; events and *got are poll's. Past the deadline hangs up and returns
 * ST_DB_TIMEOUT. */
enum status session_wait(struct db *db, short events, short *got);

#endif
