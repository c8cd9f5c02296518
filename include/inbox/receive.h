/* receive.h: the transactions that write a receipt, with or without its effect (receive_one.sql).
 * ST_OK means committed. On entry no transaction is open on the session, and none is on return,
 * except after receive_trial. The session must be ready and its deadline set (db.h). When the
 * session is lost, the call returns and the caller runs it again: the receipt's key makes a retry
 * safe, even when the result of COMMIT was lost. */
#ifndef HOOKONCE_RECEIVE_H
#define HOOKONCE_RECEIVE_H

#include "inbox/receipt.h"

/* Limits for db_transaction: only the caller's deadline limits a statement. */
extern const struct db_limits inbox_limits;

/* Commits the receipt and its effect in one transaction. If the effect fails, nothing is committed.
 * An event without a handler is ignored. It is parked if it is unreadable, if its handler in C
 * cannot read it, or if its function raises SQLSTATE HK001 or HK002. If receive_failed has kept
 * the event, applies that receipt. */
enum status receive_sync(struct db *db, const struct receipt *receipt,
                         struct receive_result *result);

/* After receive_sync has failed: commits the receipt alone, with the error as an attempt, for a
 * worker or the provider's retry. Sets result->awaits_retry, unless the event is a duplicate. */
enum status receive_failed(struct db *db, const struct receipt *receipt, const char *error,
                           struct receive_result *result);

/* Returns whether the effect may have caused a failure, so that the receipt alone may succeed. */
bool receive_effect_may_have_failed(enum status status) MUST_CHECK;

/* Commits the receipt alone, for a worker. An event that its handler in C cannot read is parked at
 * once, because only now are the exact bytes available (jsonb turns 2e3 into 2000). */
enum status receive_async(struct db *db, const struct receipt *receipt,
                          struct receive_result *result);

/* Does what receive_sync does, within limit_ms. If the effect fails or is too slow, commits the
 * receipt alone, with the error as its first attempt. */
enum status receive_auto(struct db *db, const struct receipt *receipt, int limit_ms,
                         struct receive_result *result);

/* Commits the receipt of an event that the endpoint filters out as ignored, with the reason.
 * hookonce retry --ignored leaves such a receipt alone. */
enum status receive_filtered(struct db *db, const struct receipt *receipt, const char *why,
                             struct receive_result *result);

/* Does what receive_sync does, with the caller's limits: for workers. */
enum status receive_apply(struct db *db, const struct db_limits *limits,
                          const struct receipt *receipt, struct receive_result *result);

/* Does what receive_sync does, but commits nothing: the transaction stays open for queries, and
 * db_roll_back must follow. first_sql runs before the effect, in its transaction; it may be NULL.
 * The caller frees *first_rows, its result, in any case. */
enum status receive_trial(struct db *db, int statement_ms, const char *first_sql,
                          struct db_rows **first_rows, const struct receipt *receipt,
                          struct receive_result *result);

/* Returns the microseconds from a failed attempt to the next: a random time of at most
 * 2 ^ attempts seconds, and of at most five minutes. */
int64_t receive_backoff_us(int attempts);

#endif
