/* receipt_sql.h: SQL fragments shared by the statements that insert receipts. */
#ifndef HOOKONCE_RECEIPT_SQL_H
#define HOOKONCE_RECEIPT_SQL_H

#include "inbox/inbox.h"

/* Sets $1 provider, $2 endpoint, $3 event id, $4 type, $5 payload, $6 exact bytes, $7 account and
 * $8 livemode. In a statement for several events, all but the first two are arrays. */
void receipt_bind(struct db_params *params, const struct receipt *receipt);
#define RECEIPT_COMMON_PARAMS 2

/* Initialises an array of a statement's texts, indexed by FORM_OF. The statement is a macro that
 * wraps in V13 whatever needs schema version 13, and in FWD what only a forwarding endpoint runs.
 */
#define ALL_FORMS(statement)                                                                       \
    statement(SQL_INCLUDED, SQL_OMITTED), statement(SQL_OMITTED, SQL_OMITTED),                     \
        statement(SQL_INCLUDED, SQL_INCLUDED)
#define FORM_OF(receipt)  ((receipt)->forwards ? 2 : (receipt)->old_schema)
#define SQL_INCLUDED(sql) sql
#define SQL_OMITTED(sql)

/* The value of raw_body: a forwarding endpoint always keeps the bytes. */
#define BYTES(FWD, raw, text) FWD("coalesce(") raw FWD(", convert_to(" text ", 'UTF8'))")

/* Writes the forwards of new receipts; a row with the event id for each. */
#define FORWARD(endpoint, ids, rules)                                                              \
    "hookonce_forward($1, " endpoint ", " ids ", " rules "::jsonb -> 'forward')"

/* clang-format off */
/* A branch of the outcome's CASE that writes the forwards of the new receipt w. */
#define IF_FORWARDED(rules)                                                                        \
    "         WHEN EXISTS (SELECT FROM " FORWARD("w.endpoint", "ARRAY[w.event_id]", rules) ")\n"                 \
    "         THEN CASE WHEN w.available_at = 'infinity' THEN 'parked' ELSE 'accepted' END\n"
/* clang-format on */

#define FRESH "w.deliveries = 1"

/* Ends every INSERT of a receipt w: counts a duplicate. Counting is a write, so the 200 for a
 * duplicate waits for replication too. A concurrent delivery of the same event waits here for the
 * first delivery's COMMIT. */
#define COUNT_DUPLICATE                                                                            \
    "  ON CONFLICT (provider, endpoint, event_id) DO UPDATE\n"                                     \
    "     SET deliveries = w.deliveries + excluded.deliveries, last_delivery_at = now()\n"

/* True if a duplicate may be a variant of its receipt w; webhook_keep_variant decides. Stripe's
 * pending_webhooks changes with every attempt. Comparing the stored bytes first is quicker. */
#define BODY_DIFFERS(type, payload, raw)                                                           \
    "(w.event_type <> " type " OR " raw " IS NOT NULL AND w.raw_body IS DISTINCT FROM " raw "\n"   \
    "          OR NOT record_image_eq(ROW(w.payload), ROW(" payload "))\n"                         \
    "         AND w.payload - 'pending_webhooks' <> " payload " - 'pending_webhooks')"

/* True if the receipt w, found by an older id, is this event. Several events may share an older id,
 * so the payload must match. A purged one counts, unless the id is a clamped integer, which all
 * future events would share. */
/* clang-format off */
#define SAME_EVENT(V13, payload)                                                                   \
    "(w.payload = " payload " OR w.payload = '{}'\n"                                               \
    "  AND (w.event_id !~ '18446744073709551615|-9223372036854775808'\n"                           \
    V13("       OR w.purged_digest = substr(sha256(convert_to(" payload "::text, 'UTF8')), 1, 16)")\
    "))"
/* clang-format on */

#endif
