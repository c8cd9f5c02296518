/* inbox.h: writes a delivery's receipt, with or without its effect. On entry no transaction is open
 * on the session, and none is on return, except after receive_trial. The session must be ready and
 * its deadline set (db.h). When the session is lost, the call returns, and the caller runs the
 * whole transaction again: the receipt's key makes a retry safe, even when the result of COMMIT
 * was lost. */
#ifndef HOOKONCE_INBOX_H
#define HOOKONCE_INBOX_H

#include "common/compiler.h"
#include "common/status.h"
#include "inbox/apply.h"
#include "inbox/handler.h"
#include "postgres/db.h"
#include "provider/event.h"

/* The key and the content of an event's row in webhook_inbox. */
struct receipt {
    const char *provider;
    const char *endpoint;
    const struct event *event;
    const char *request; /* the request context in JSON; NULL: none */
    const char *rules;   /* for a duplicate with a different body (redelivery.h); NULL: none */
    bool forwards;       /* rules has the member "forward" (forward_rules.h) */
    bool ordered;        /* a forward may lock its aggregate until COMMIT */
    bool old_schema;     /* see inbox_check_schema */
    bool unbound;        /* probably no function is bound: try receipt_batch.h first */
    bool committed;      /* the row exists, unprocessed: only the effect is left to do */
};

/* The result of a delivery that succeeded. */
struct receive_result {
    enum outcome outcome;
    bool other_body; /* duplicate: the body differs from the first delivery's */
    struct binding_run binding;
    int elements, duplicates;   /* counted in a body that is a list of events */
    struct park parked;         /* why the event was parked */
    char failure[DB_ERROR_MAX]; /* error of the effect, which a worker will retry; "": none */
};

/* Chooses what a statement of receive_statement commits. */
enum receive_part {
    RECEIVE_ALL,    /* the receipt with its effect */
    RECEIVE_IN_C,   /* the same, unless a function is bound */
    RECEIVE_SHARED, /* the same, if a function is bound with shared_transaction */
};

/* Prepares a statement for db_batch. It writes nothing and returns no row if part excludes the
 * event, or if its older id has a receipt. *params must stay where it is until the statement has
 * run. ST_PARK and other failures: store the event alone. */
enum status receive_statement(const struct receipt *receipt, const struct handler *handler,
                              enum receive_part part, struct db_params *params,
                              const char **sql) MUST_CHECK;

/* Limits for db_transaction: 4 s a statement, well below a web server's patience (mod_fcgid kills 8
 * seconds after SIGTERM). */
extern const struct db_limits inbox_limits;

/* The wait before the next attempt, as an SQL interval: 2 ^ attempts seconds, 300 at most, times a
 * random number from 0 to 1. attempts: SQL for the number of attempts so far. */
#define INBOX_BACKOFF(attempts)                                                                    \
    "make_interval(secs => least(300, 2 ^ least(" attempts ", 20)) * random())"

/* Commits the receipt and the handler's effect in one transaction, in one round trip. handler NULL:
 * the event is ignored, unless a function is bound. An unreadable event is parked. ST_OK means
 * committed. */
enum status receive_sync(struct db *db, const struct receipt *receipt,
                         const struct handler *handler, struct receive_result *result) MUST_CHECK;

/* Does what receive_sync does, for an event without a receipt, but commits nothing: the transaction
 * stays open for queries, and db_roll_back must follow. */
enum status receive_trial(struct db *db, const struct receipt *receipt,
                          const struct handler *handler, struct receive_result *result) MUST_CHECK;

/* Commits the receipt alone, in one round trip: accepted, or duplicate. Parks the event at once if
 * the handler in C cannot read it and no function is bound: only now are the exact bytes at hand
 * (jsonb makes 2000 of 2e3). */
enum status receive_async(struct db *db, const struct receipt *receipt,
                          const struct handler *handler, struct receive_result *result) MUST_CHECK;

/* Commits the receipt of an event that is not for this endpoint as ignored, with the reason why.
 * hookonce retry --ignored leaves such a receipt alone. */
enum status receive_unwanted(struct db *db, const struct receipt *receipt, const char *why,
                             struct receive_result *result) MUST_CHECK;

/* Sets *old_schema if the schema version is below 13. Deliveries are then stored without request
 * context and variants. */
enum status inbox_check_schema(struct db *db, bool *old_schema) MUST_CHECK;

/* Does what receive_sync does, within limit_ms. If the effect fails or is too slow, rolls back and
 * commits the receipt as accepted, with the error and a first attempt. */
enum status receive_auto(struct db *db, const struct receipt *receipt,
                         const struct handler *handler, int limit_ms,
                         struct receive_result *result) MUST_CHECK;

#endif
