/* attempt.h: one attempt to deliver one message to one sink, from its claim until its outcome is
 * recorded. Decides what a sink's result means; talks to no database. */
#ifndef HOOKONCE_OUTBOX_ATTEMPT_H
#define HOOKONCE_OUTBOX_ATTEMPT_H

#include "outbox/sink_pool.h"
#include "postgres/db.h"
#include "provider/resign.h"

/* The columns of sink_queue_claim (sink_queue.sql). */
enum {
    CLAIM_ID,
    CLAIM_TOKEN,
    CLAIM_EVENT_TYPE,
    CLAIM_AGGREGATE_TYPE,
    CLAIM_AGGREGATE_ID,
    CLAIM_BODY,
    CLAIM_ROW,
    CLAIM_NUMBER,
    CLAIM_SEEN_SECONDS,
    CLAIM_FORWARD,
    CLAIM_SINK,
    CLAIM_DUE_US,
};

enum attempt_state {
    ATTEMPT_CLAIMED,
    ATTEMPT_RUNNING,
    ATTEMPT_ENDED,    /* result is set */
    ATTEMPT_SKIPPED,  /* a forward that a newer one supersedes */
    ATTEMPT_RETURNED, /* never started, and not counted */
};

struct attempt {
    struct attempt *next;
    const struct conf_sink *sink;
    struct sink_message message;
    int64_t row;  /* outbox.id */
    int number;   /* from 1 */
    bool forward; /* outbox.sink is set */
    /* Its sink has latest = on, and a forward that arrived later is unsent. */
    bool has_newer;
    /* Seconds since an earlier attempt may have reached the sink; -1: none did. */
    int64_t seen_seconds;
    enum attempt_state state;
    int64_t since;    /* clock_ms of the claim, then of the start */
    int ms;           /* how long it ran */
    int64_t position; /* among the attempts that its sink's scheduler has started */
    bool connects;    /* it found no idle connection, by the scheduler's count */
    struct sink_result result;
    bool renewing, renewed; /* its lease: in the next record, and at least once */
    bool hold_recorded;
    bool marked_earlier; /* a forward that was not sent, because it had a hookonce_once mark */
    bool unconfirmed;    /* once = on: a success without a mark or an echo; result is a failure */
    bool remembered;     /* a failed forward whose queue can store more (schema version 27) */
    enum { RECORD_PENDING, RECORD_DONE, RECORD_LEASE_LOST } record; /* by sink_queue_record */
    struct signed_request request; /* of a forward; message points into this and event_id */
    char *event_id;
    char key[FORWARD_KEY_LEN + 1];
    struct buf key_lines;
    char tenant[CONF_TENANT_MAX + 1];
    /* Of a forward: what hookonce_sinks had as its sink's library at the claim (sdk_notes.h). */
    enum { STORED_UNSUPPORTED, STORED_NOTHING, STORED_LIBRARY } stored;
    char stored_library[SDK_REPORT_MAX];
    char texts[];
};

/* Copies a row of a claim. Returns NULL without memory. */
struct attempt *attempt_new(const struct db_rows *rows, int row, const struct conf_sink *sink,
                            int64_t lease_until) MUST_CHECK;
void attempt_free(struct attempt *a);

/* Starts a claimed attempt, or ends it if it cannot or must not be made. */
void attempt_start(struct attempt *a, struct sink_pool *pool);
/* Returns an attempt that has ended within timeout_ms, or NULL. */
struct attempt *attempt_collect(struct sink_pool *pool, int timeout_ms);

/* Returns whether the sink may have the message, from this attempt or an earlier one. */
bool attempt_seen(const struct attempt *a);
/* Returns the review's reason if a failed attempt dead-letters the delivery, else NULL. */
const char *attempt_dead_reason(const struct attempt *a, int max_attempts);
/* Returns whether the application both marked a forward as applied and reported a failure. The
 * forward then counts as delivered, but keeps its error and gets a review. */
bool attempt_is_contradictory(const struct attempt *a);
/* Returns whether the application confirmed a forward with the flag no-rollback. */
bool attempt_cannot_roll_back(const struct attempt *a);
/* Returns the seconds until a failed attempt is retried. */
double attempt_backoff(const struct attempt *a);
/* Returns the tenant if it has its own URL, and so is held separately from its sink; else NULL. */
const char *attempt_tenant_destination(const struct attempt *a);
/* Returns whether two attempts go to the same destination: a sink, or a tenant of a sink. */
bool attempt_same_destination(const struct attempt *a, const struct attempt *b);
/* Returns for how many seconds the destination must get no messages after this result. 0: it is not
 * held. HOLD_GONE_SECONDS: it is held until an operator resumes it. */
int attempt_hold_seconds(const struct attempt *a);
#define HOLD_GONE_SECONDS INT32_MAX

/* Logs an attempt that has ended or was skipped. */
void attempt_log(const struct attempt *a, int max_attempts);
/* Logs a message that no sink takes. */
void attempt_log_ignored(const char *id, const char *event_type, const char *aggregate_id);

#endif
