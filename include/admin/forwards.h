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

/* A format for the number of forwards that :message_superseded (messages.sql) leaves out. */
#define FORWARDS_SUPERSEDED_NOTE                                                                   \
    "%" PRId64 " excluded: superseded by a newer event, for a forward with latest = on"

#define FORWARDS_LATEST_MAX (CONF_SINKS_MAX * (CONF_NAME_MAX + SCHEME_PLACE_MAX + 2) + 1)
/* Writes and returns the parameter of :message_superseded: a line "SINK TIME_PLACE" for each
 * sink that has latest = on. conf may be NULL; the dispatcher then skips what is superseded. */
const char *forwards_latest_sinks(const struct conf *conf, char out[FORWARDS_LATEST_MAX]);

/* Says that the operator has named the messages of this transaction. No event that is stored by
 * now then supersedes the skipped forwards that it sends again. */
enum status forwards_overrule_latest(struct db *db) MUST_CHECK;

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

#endif
