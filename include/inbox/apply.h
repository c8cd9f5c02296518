/* apply.h: the one statement that writes a receipt together with the event's effect. The statement
 * also chooses the handler: a function that webhook_handlers binds to exactly the event's type,
 * else the handler in C, else the function with the most specific pattern. So a binding is in force
 * at its COMMIT, and costs no round trip. */
#ifndef HOOKONCE_APPLY_H
#define HOOKONCE_APPLY_H

#include "common/compiler.h"
#include "common/status.h"
#include "inbox/handler.h"
#include "postgres/db.h"
#include "provider/event.h"
#include <stdbool.h>

enum outcome {
    OUTCOME_PROCESSED, /* receipt and effect are committed */
    OUTCOME_DUPLICATE, /* the receipt existed; its new count of deliveries is committed */
    OUTCOME_IGNORED,   /* no handler: the receipt alone is committed */
    OUTCOME_ACCEPTED,  /* the receipt is committed; its effect or a forward is pending */
    OUTCOME_SPOOLED,   /* no commit is confirmed: the delivery is in the spool */
    OUTCOME_PARKED     /* no repeat can help: committed at rest, with a review */
};

/* Returns the outcome's word, such as "processed". */
const char *outcome_word(enum outcome outcome);
enum outcome outcome_of(const char *word);

/* The statement's parameters: $1 provider, $2 endpoint, $3 event id, $4 type, $5 to $8 as write
 * needs, $9 outcome, $10 reason for parking, from $11 on the handler's, then request, rules and
 * older id. */
#define APPLY_RECEIPT_PARAMS 8

/* Why a thin event is parked whose handler needs the object: the function raised SQLSTATE HK002.
 * hookonce reconcile fetches the object, and the event is applied. */
#define APPLY_WANTS_OBJECT "its object is wanted: run hookonce reconcile"

/* True for a row of webhook_handlers that matches an event type; APPLY_BINDS: of provider $1. */
#define APPLY_MATCHES(type)                                                                        \
    "(event_type = " type " OR right(event_type, 1) = '*'\n"                                       \
    "                             AND starts_with(" type ", left(event_type, -1)))"
#define APPLY_BINDS(type) "provider = $1 AND " APPLY_MATCHES(type)

/* Opens an existing review again, with the new details. */
#define APPLY_REVIEW_AGAIN                                                                         \
    "ON CONFLICT (provider, endpoint, event_id, reason)\n"                                         \
    "  DO UPDATE SET detail = excluded.detail, created_at = now(),\n"                              \
    "                resolved_at = NULL, note = NULL\n"

/* No index has the condition in this form: so PostgreSQL always finds a receipt by the primary key,
 * whatever the statistics say of a backlog. */
#define APPLY_UNPROCESSED "coalesce(processed_at, 'infinity') = 'infinity'"

/* The beginning of write for a receipt that exists. WHERE follows. */
#define APPLY_UPDATE                                                                               \
    "  UPDATE webhook_inbox AS w\n"                                                                \
    "     SET outcome = bound.outcome,\n"                                                          \
    "         processed_at = CASE WHEN bound.outcome IS NOT NULL THEN now() END,\n"                \
    "         available_at = CASE WHEN bound.outcome IS NULL THEN 'infinity'\n"                    \
    "                             ELSE w.available_at END,\n"                                      \
    "         last_error = CASE WHEN bound.outcome IS NULL THEN 'parked: ' || $10 END\n"           \
    "    FROM bound\n"

/* The end of write. fresh: SQL, true when this statement is to apply the receipt w. other_body:
 * SQL, true when a repeat says something else than the first delivery. A bound function is called
 * here, and sees the receipt. branches: further WHENs for the outcome of a fresh receipt.
 * Effects depend on w as written: a trigger leaves it unprocessed if its endpoint is paused. */
#define APPLY_WRITTEN(fresh, other_body) APPLY_RETURNING(fresh, "", other_body)
#define APPLY_RETURNING(fresh, branches, other_body)                                               \
    "  RETURNING w.provider, w.endpoint, w.event_id, w.account, w.livemode, w.attempts,\n"         \
    "    w.last_error, " other_body " AS other_body,\n"                                            \
    "    " fresh " AND (SELECT handler FROM bound) IS NULL\n"                                      \
    "      AND (w.outcome IS NOT NULL OR w.available_at = 'infinity') AS in_c,\n"                  \
    "    CASE WHEN NOT (" fresh ") THEN 'duplicate'\n" branches                                    \
    "         WHEN w.outcome IS NOT NULL THEN w.outcome\n"                                         \
    "         WHEN w.available_at = 'infinity' THEN 'parked' ELSE 'accepted' END AS outcome,\n"    \
    "    CASE WHEN " fresh " AND w.outcome IS NOT NULL AND (SELECT handler FROM bound) IS NOT\n"   \
    "      NULL THEN webhook_call((SELECT handler FROM bound), w.payload,\n"                       \
    "        jsonb_build_object('provider', w.provider, 'endpoint', w.endpoint,\n"                 \
    "                           'event_id', w.event_id, 'event_type', w.event_type,\n"             \
    "                           'account', w.account, 'livemode', w.livemode)) END AS called\n"

/* The binding that a statement found. */
struct binding_run {
    bool bound, shared; /* a function is bound; with shared_transaction */
    int64_t us;         /* the statement's duration at the server; 0: the function did not run */
    bool known;         /* false: no statement reported the binding */
};

/* An event, and how to write the receipt. */
struct apply_input {
    /* Writes the receipt, as w, from the relation bound(handler, shared, outcome, request, rules,
     * older_id). A null outcome parks the event, with the reason in $10. Ends with APPLY_WRITTEN.
     */
    const char *write;
    const struct handler *handler; /* the handler in C, NULL: none */
    const struct event *event;
    struct db_params receipt;    /* $1 to $8 */
    bool *other_body;            /* set to whether a duplicate had another body; NULL: not asked */
    struct binding_run *binding; /* NULL: not asked */
    const char *older_id;
    const char *request, *rules; /* as in struct receipt */
};

/* Applies an event in one transaction (db_transaction). OUTCOME_DUPLICATE: the receipt existed
 * already, or was processed meanwhile. OUTCOME_PARKED: the handler in C cannot read the event, or
 * the function raised SQLSTATE HK001 or HK002; *park has the reason. */
enum status apply_event(struct db *db, const struct db_limits *limits,
                        const struct apply_input *what, enum outcome *outcome,
                        struct park *park) MUST_CHECK;

/* Parks an event without running any handler. */
enum status apply_park(struct db *db, const struct db_limits *limits,
                       const struct apply_input *what, const struct park *park,
                       enum outcome *outcome) MUST_CHECK;

/* Makes the statement and its parameters, for db_batch. After any status but ST_OK, such as
 * ST_PARK, call apply_event for the event alone. */
enum status apply_statement(const struct apply_input *what, struct db_params *params,
                            const char **sql) MUST_CHECK;
/* Read the columns that the statement returns. */
enum outcome apply_outcome(const struct db_rows *rows);
bool apply_other_body(const struct db_rows *rows);
struct binding_run apply_binding(const struct db_rows *rows);

#endif
