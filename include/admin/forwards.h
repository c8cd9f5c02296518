/* forwards.h: what sending forwards again means for their marks and keys. A resend (outbox retry)
 * keeps both, so the application applies nothing twice. A replay removes the mark and changes the
 * key. ids: an array of message ids, which may include other messages. */
#ifndef HOOKONCE_ADMIN_FORWARDS_H
#define HOOKONCE_ADMIN_FORWARDS_H

#include "conf/conf.h"
#include "postgres/db.h"

#include <inttypes.h>

/* A format for the result of forwards_count_risky. */
#define FORWARDS_RISKY_WARNING                                                                     \
    "%" PRId64 " unconfirmed, or first sent outside idempotency_window: the application may "      \
    "have the effect without its mark, and would then repeat it"

/* What a resend does to finished forwards. */
struct forwards_resend {
    int64_t marked;    /* marked as applied by hookonce_once, so not sent again */
    int64_t confirmed; /* confirmed by an echo, so sent again, and ignored while the key is kept */
    int64_t unmarked;  /* delivered without a mark or a confirmation, so perhaps applied again */
};
enum status forwards_count_resend(struct db *db, const char *ids,
                                  struct forwards_resend *counts) MUST_CHECK;

/* Counts the forwards whose effect a retry may repeat: those outside their sink's
 * idempotency_window, which is unknown without conf, and unconfirmed dead letters. replays are left
 * out, and may be NULL. */
enum status forwards_count_risky(struct db *db, const struct conf *conf, const char *ids,
                                 const char *replays, int64_t *count) MUST_CHECK;

/* Counts the forwards without a hookonce_once mark whose key a replay cannot change. That happens
 * only before schema version 27, to a role with limited privileges. */
enum status forwards_count_same_key(struct db *db, const char *ids, int64_t *count) MUST_CHECK;

/* Makes sure that the locked forwards, which the caller is about to replay, get new keys. */
enum status forwards_rekey(struct db *db, const char *ids) MUST_CHECK;

#endif
