/* claim.h: works receipts that wait. claim_next counts the attempt, takes a lease and commits
 * before any work; process_claimed locks and checks the receipt again and runs the effect, in one
 * transaction. So the attempt of a worker that dies is counted, and two workers on one receipt
 * (after a lease ran out) have one effect. Sessions as in inbox.h. All times are the database's. */
#ifndef HOOKONCE_CLAIM_H
#define HOOKONCE_CLAIM_H

#include "common/compiler.h"
#include "common/status.h"
#include "inbox/apply.h"
#include "inbox/handler.h"
#include "inbox/inbox.h"
#include "postgres/db.h"
#include "worker/due_list.h"

#define CLAIM_BATCH_MAX 100
#define CLAIM_SHORT_MS  60   /* the time limit of a receipt that is worked with others */
#define CLAIM_GRACE_MS  5000 /* beyond the statement timeout, until the backend is abandoned */

struct claim_policy {
    int max_attempts;  /* after so many a receipt rests */
    int lease_seconds; /* for so long no other worker takes a claimed receipt */
    int batch; /* fresh receipts in one claim; a receipt that failed before is claimed alone */
    struct db_limits limits;
};

/* 10 attempts, a lease of 2 minutes, 30 seconds a statement. */
extern const struct claim_policy claim_policy_default;

/* Claimed receipts. Owns the rows; claims_release is legal on a zeroed struct. */
struct claims {
    struct db_rows *rows;
    int count;
};

/* What a claim may share with its neighbours. */
enum claim_kind {
    CLAIM_SHARED, /* a transaction: no function is bound, or its binding opts in */
    CLAIM_BOUND,  /* a round trip: a bound function gets its own transaction */
    CLAIM_ALONE   /* nothing: it failed before, or a handler in C needs its large payload */
};

/* How the work on one receipt ended. */
struct work_result {
    enum outcome outcome; /* processed, ignored, parked; duplicate: another worker was faster */
    struct park parked;
    char error[DB_ERROR_MAX]; /* why the work failed, "": no failure */
    bool dead_lettered;       /* the last attempt failed: the receipt rests */
};

/* Claims due receipts, oldest first, committed on return. ST_OK with count 0: nothing is due.
 * The caller keeps the list from claim to claim. */
enum status claim_next(struct db *db, const struct claim_policy *policy, struct due_list *due,
                       struct claims *claims) MUST_CHECK;
/* Claims one receipt that has had no attempt, or is held. ST_OK with count 0: a worker claimed it
 * first, or its endpoint is paused. */
enum status claim_receipt(struct db *db, const struct claim_policy *policy,
                          const struct receipt *receipt, struct claims *claims) MUST_CHECK;
void claims_release(struct claims *claims);
const char *claim_event_id(const struct claims *claims, int i);
const char *claim_event_type(const struct claims *claims, int i);
const char *claim_endpoint(const struct claims *claims, int i);
int claim_attempts(const struct claims *claims, int i);
bool claim_is_bound(const struct claims *claims, int i);
enum claim_kind claim_kind(const struct claims *claims, int i);

/* Works the i-th claim. ST_OK: done, parked, or done by another worker. After any other status the
 * effect was rolled back, and the error and the time of the next attempt are committed. If the
 * database is gone, the receipt is due again when the lease ends. */
enum status process_claimed(struct db *db, const struct claim_policy *policy,
                            const struct claims *claims, int i,
                            struct work_result *result) MUST_CHECK;

/* Works the claims from the i-th to before end that are of its kind, at most DB_BATCH_MAX, in
 * one round trip. Returns how many that covers, at least one. Sets done[n] and outcome[n] if claim
 * i + n was committed; call process_claimed for the others. */
int process_together(struct db *db, const struct claims *claims, int i, int end, bool *done,
                     enum outcome *outcome);

/* Gives the i-th claim's event, which the caller releases, and how to apply the event. For
 * claim_together.c; not for CLAIM_ALONE. */
enum status claim_restore(const struct claims *claims, int i, struct event *event,
                          struct apply_input *what) MUST_CHECK;

/* Gives back the claims from the i-th on, unworked: due as before, the attempt not counted. */
void claim_release(struct db *db, const struct claim_policy *policy, const struct claims *claims,
                   int i);

/* Puts receipts to rest, with a review, when the last attempt died with its process. */
enum status claim_sweep(struct db *db, const struct claim_policy *policy,
                        int *dead_lettered) MUST_CHECK;

#endif
