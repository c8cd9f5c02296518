/* claim.h: processes receipts that were stored without their effect. claim_next counts the attempt,
 * takes a lease and commits before any work; process_claimed then runs the effect and marks the
 * receipt in one transaction. So the attempt of a worker that dies is counted, and two workers on
 * one receipt (after a lease has expired) have one effect. Sessions are as in inbox/receive.h. All
 * times are the database's. */
#ifndef HOOKONCE_CLAIM_H
#define HOOKONCE_CLAIM_H

#include "common/compiler.h"
#include "common/status.h"
#include "inbox/receipt.h"
#include "postgres/db.h"
#include "worker/due_list.h"
#include "worker/retry.h"

#define CLAIM_BATCH_MAX 100
#define CLAIM_SHORT_MS  60   /* the time limit of a receipt in a batch */
#define CLAIM_GRACE_MS  5000 /* beyond the statement timeout, until the backend is abandoned */

struct claim_policy {
    int max_attempts;  /* after so many a receipt is dead-lettered */
    int lease_seconds; /* for so long no other worker takes a claimed receipt */
    int batch; /* new receipts in one claim; a receipt that failed before is claimed alone */
    struct db_limits limits;
    struct retry_keys keys;
};

/* 10 attempts, a lease of 2 minutes, 30 seconds a statement. */
extern const struct claim_policy claim_policy_default;
/* Gives a policy its site's configuration, which may be NULL. The key handler_attempts replaces the
 * policy's own number, so that all processes of a site agree. */
void claim_policy_configure(struct claim_policy *policy, struct retry_keys keys);

/* Claimed receipts. Owns the rows; claims_release is legal on a zeroed struct. */
struct claims {
    struct db_rows *rows;
    int count;
};

/* How the work on one receipt ended. */
struct work_result {
    enum outcome outcome; /* processed, ignored, parked; duplicate: another worker was faster */
    struct park parked;
    struct binding_run run;
    char error[DB_ERROR_MAX]; /* why the work failed; "": no failure */
    bool dead_lettered;       /* the last attempt failed */
};

/* Claims due receipts, oldest first; the claim is committed on return. ST_OK with count 0: nothing
 * is due. The caller keeps the list from one claim to the next. */
enum status claim_next(struct db *db, const struct claim_policy *policy, struct due_list *due,
                       struct claims *claims);
/* Claims one receipt that has had no attempt, or is held by a pause. ST_OK with count 0: a worker
 * claimed it first, or its endpoint is still paused. */
enum status claim_receipt(struct db *db, const struct claim_policy *policy,
                          const struct receipt *receipt, struct claims *claims);
void claims_release(struct claims *claims);
const char *claim_event_id(const struct claims *claims, int i);
const char *claim_event_type(const struct claims *claims, int i);
const char *claim_endpoint(const struct claims *claims, int i);
int claim_attempts(const struct claims *claims, int i);
/* Returns the binding as claim_next found it. */
enum binding claim_binding(const struct claims *claims, int i);

/* Processes the i-th claim. ST_OK: it is done, parked, or was done by another worker. After any
 * other status the effect was rolled back, and the error and the time of the next attempt are
 * committed. If the database is gone, the receipt is due again when the lease ends. */
enum status process_claimed(struct db *db, const struct claim_policy *policy,
                            const struct claims *claims, int i, struct work_result *result);

/* Processes the i-th claim and its neighbours before end in one round trip, at most DB_BATCH_MAX.
 * Returns how many that covers, at least one. Sets done[n] and results[n] if claim i + n was
 * committed. No failure is recorded: call process_claimed for the others. */
int process_batch(struct db *db, const struct claims *claims, int i, int end, bool *done,
                  struct work_result *results);

/* Releases the claims from the i-th on without work: they are due as before, and the attempt is not
 * counted. */
void claim_release(struct db *db, const struct claim_policy *policy, const struct claims *claims,
                   int i);

/* Dead-letters the receipts whose worker died during their last attempt, with a review. */
enum status claim_sweep(struct db *db, const struct claim_policy *policy, int *dead_lettered);

#endif
