/* response_counts.h: counts answers by endpoint, HTTP status and reason, and writes the counts to
 * the table webhook_answers, where hookonce status reads them. Endpoints come from the
 * configuration and reasons from the program, so strangers cannot make the table grow. A zeroed
 * struct is empty. Counts stay until they are written, unless an SQL error refuses them. */
#ifndef HOOKONCE_RESPONSE_COUNTS_H
#define HOOKONCE_RESPONSE_COUNTS_H

#include "common/compiler.h"
#include "common/status.h"
#include "conf/conf.h"
#include "postgres/db.h"
#include "stats/durations.h"
#include "stats/rejections.h"
#include <stdbool.h>
#include <stdint.h>

#define COUNTS_ERROR_MAX   240
#define COUNTS_TENANTS_MAX 64    /* kinds in one write; further tenants count as their section */
#define COUNTS_EACH_MS     60000 /* between two writes */

struct response_count {
    char endpoint[CONF_ENDPOINT_MAX + 1]; /* "": no endpoint has the path */
    char reason[32];                      /* the outcome, or the error's word */
    char error[COUNTS_ERROR_MAX];         /* the latest error text; "": none */
    int http;
    int test; /* nonzero: test traffic */
    int64_t count;
    int64_t first, last; /* clock_wall, of the earliest and the latest answer */
};

/* Verified events that got a 5xx response (failed_events.h). */
struct failed_events {
    struct failed_event *of;
    int count, room;
};

struct response_counts {
    struct failed_events events;
    struct durations durations;   /* written by the statement of the last count */
    struct rejections rejections; /* likewise */
    struct response_count *of;
    int count, room;
    int64_t first;      /* clock_ms, of the oldest unwritten answer */
    int64_t written;    /* clock_ms, of the last attempt to write; 0: never */
    int pause_ms;       /* by which the heartbeat after that attempt is put off (idle_poll) */
    bool known;         /* the tables exist, and the role may write there */
    int new_columns;    /* how many of first_at (schema 14) and test (15) exist */
    bool takes_details; /* durations and rejections can be written (schema 22) */
    enum status failed; /* how the last attempt to write ended */
};

void response_counts_release(struct response_counts *a);

/* Adds more to a count of the same kind, and keeps the later reason and error. */
void response_count_merge(struct response_count *of, const struct response_count *more);

/* Adds answers of one kind. Without memory the answers are not counted. */
void response_counts_add(struct response_counts *a, const struct response_count *more);

/* Says whose counts are written. webhook_responders lists only processes that are kept running even
 * without requests. */
enum counts_owner {
    COUNTS_SHARED,  /* of several processes, from a file */
    COUNTS_PASSING, /* of this process, which runs as long as requests come */
    COUNTS_STAYING, /* of this process, which is kept running */
    COUNTS_ENDING   /* of this process, which was kept running and ends now */
};

/* Writes the counts in short transactions, within a second at most. Returns ST_OK and keeps the
 * counts when the tables are missing or the role may not write there. */
enum status response_counts_write(struct response_counts *a, struct db *db, enum counts_owner life);

/* For plain CGI, where each request has its own process: adds the counts to a file that only this
 * user can read, below TMPDIR, /var/tmp or /tmp, and empties *a. The file is written to the
 * database with the first rejection or failure of a minute, and once a minute otherwise. While
 * rejections or failures are pending, one background process waits to write them. The file's name
 * comes from the configuration's database and schema. Where no file can be written the counts are
 * lost. */
void response_counts_share(struct response_counts *a, const struct conf *conf, struct db *db);

/* Writes this user's pending plain CGI counts now; call it before judging health, outside a
 * transaction. What cannot be written stays in the file. conf may be NULL. */
void response_counts_flush(const struct conf *conf, struct db *db);

#endif
