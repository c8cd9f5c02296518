/* response_counts.h: what a responder records about its responses, for hookonce status and the
 * dashboard. Four collectors gather records in memory, and one flush writes them all, about once a
 * minute, so a rejected request costs the database nothing by itself.
 *
 * Endpoints come from the configuration and reasons from the program, so strangers cannot make the
 * tables grow. No payload is kept. Records stay until they are written, unless the database rejects
 * them with an SQL error. A zeroed struct response_counts is empty. No transaction may be open. */
#ifndef HOOKONCE_RESPONSE_COUNTS_H
#define HOOKONCE_RESPONSE_COUNTS_H

#include "common/status.h"
#include "conf/conf.h"
#include "postgres/db.h"
#include "provider/event.h"
#include "stats/durations.h"
#include "stats/record_list.h"
#include "stats/rejections.h"
#include <stdbool.h>
#include <stdint.h>

#define COUNTS_ERROR_MAX   240
#define COUNTS_TENANTS_MAX 64    /* unwritten counts; further tenants count as their section */
#define COUNTS_EACH_MS     60000 /* between two writes */
#define FAILED_EVENTS_MAX  1000  /* unwritten; beyond it, one record per endpoint counts the rest */

/* The ids that stand for any number of unknown events. */
#define FAILED_OVERFLOW_ID   "hookonce.overflow"   /* too many to list */
#define FAILED_UNVERIFIED_ID "hookonce.unverified" /* failed before their verification */
#define FAILED_OVERSIZED_ID  "hookonce.oversized"  /* larger than max_body */
/* All of them, separated by spaces. Statements get this list as a parameter. */
#define FAILED_UNKNOWN_IDS FAILED_OVERFLOW_ID " " FAILED_UNVERIFIED_ID " " FAILED_OVERSIZED_ID

/* Responses with the same endpoint, HTTP status and reason. The layouts of this struct and the next
 * are part of the format of the plain CGI counts file. */
struct response_count {
    char endpoint[CONF_ENDPOINT_MAX + 1]; /* "": no endpoint has the path */
    char reason[32];                      /* outcome_word, or status_word */
    char error[COUNTS_ERROR_MAX];         /* the latest error text; "": none */
    int http;
    int test; /* nonzero: test traffic */
    int64_t count;
    int64_t first, last; /* clock_wall, of the earliest and the latest response */
};

/* A verified event that got a 5xx response or was sent to an unknown path, and so has no receipt.
 */
struct failed_event {
    char id[4 * EVENT_NAME_MAX + 1]; /* or the beginning of a random id, and a * */
    char type[EVENT_NAME_MAX + 1];
    char provider[CONF_NAME_MAX + 1];
    uint16_t last_ms; /* the milliseconds of response.last; was padding, so it may be any number */
    struct response_count response;
};

struct response_counts {
    struct record_list responses;     /* struct response_count, for webhook_answers */
    struct record_list failed_events; /* struct failed_event, for webhook_failures */
    struct record_list durations;     /* struct duration_bucket, for hookonce_durations */
    struct record_list rejections;    /* struct rejection, for hookonce_rejections */

    int64_t oldest_at;        /* clock_ms of the oldest unwritten response */
    int64_t written_at;       /* clock_ms of the last attempt to write; 0: never */
    enum status write_status; /* how that attempt ended */
    int64_t write_failures;   /* in a row */
    bool urgent; /* somebody is about to look: a test has failed, or an error is corrected */
    int heartbeat_delay_ms; /* idle_poll postpones the next heartbeat by so much */
};

/* Collecting (response_counts.c). Without memory a record is dropped. */

/* Counts responses. Each duration and rejection must belong to a response that is counted here,
 * because they do not make a write due. */
void response_counts_add(struct response_counts *counts, const struct response_count *more);
/* Counts failed requests of an event, in a list of struct failed_event. */
void failed_events_add(struct record_list *events, const struct failed_event *more);
/* Returns the time of the last failure, in milliseconds since 1970. */
int64_t failed_event_ms(const struct failed_event *event);
/* As failed_events_add, but without the event's id: for real events that are too many to list. */
void failed_events_overflow(struct record_list *events, const struct failed_event *more);
/* As failed_events_add, for requests that were refused unread and that no retry will replace. id:
 * one of the ids above. Adds nothing behind the front, where the shop has had the requests. */
void failed_events_add_unknown(struct record_list *events, const struct conf_endpoint *endpoint,
                               const char *id, const struct response_count *responses);
/* Returns whether there is anything to write. */
bool response_counts_pending(const struct response_counts *counts) MUST_CHECK;
/* Returns whether the counts show something that a health check should see soon: a rejected, failed
 * or slow request. A stranger's 404 and test traffic can wait. */
bool response_counts_have_problem(const struct response_counts *counts) MUST_CHECK;
void response_counts_release(struct response_counts *counts);

/* Writing to the database (response_counts_db.c). */

/* Whose counts are written. Only a supervised process, one that is kept running even without
 * requests, reports a heartbeat in webhook_responders. */
enum counts_owner {
    COUNTS_SHARED,     /* several processes, through the counts file */
    COUNTS_ON_DEMAND,  /* this process, which the web server ends when it is idle */
    COUNTS_SUPERVISED, /* this process, which is supervised */
    COUNTS_EXITING     /* this process, which is supervised and about to exit */
};

/* Writes all four collectors within a second at most, and empties them. Logs a failure, but not its
 * repetitions. The session's deadline is unchanged on return. */
enum status response_counts_write(struct response_counts *counts, const struct conf *conf,
                                  struct db *db, enum counts_owner owner);
/* Writes shared counts for a command, whose role may be restricted. A role that may not write
 * counts (monitoring) leaves them as they are; one that may not add failed events (purge) drops
 * those. However slow the write is, it leaves the command a usable session and half of its time. */
void response_counts_write_if_allowed(struct response_counts *counts, const struct conf *conf,
                                      struct db *db);
/* Returns whether the role may write both counts and failed events. Keeps the session, as above. */
bool response_counts_may_write_all(struct db *db) MUST_CHECK;

/* Plain CGI, where each request has its own process (response_counts_file.c). */

/* Moves the counts into a file that only this user can read, below TMPDIR, /var/tmp or /tmp. The
 * file is written to the database with the first rejection or failure of a minute, and once a
 * minute otherwise. While rejections or failures are pending, one background process waits to write
 * them. db may be NULL. Where no file can be written the counts are lost. This function and the
 * next also gather what an error in an earlier configuration has refused (refusals.h). */
void response_counts_share(struct response_counts *counts, const struct conf *conf, struct db *db);

/* Writes this user's counts file to the database now; call it before reading the counts there. What
 * cannot be written stays in the file. conf may be NULL. */
void response_counts_flush(const struct conf *conf, struct db *db);

#endif
