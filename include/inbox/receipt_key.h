/* receipt_key.h: chooses the key of an event whose id alone does not decide it: a recurring type
 * gets a new key after each duplicate window or when a state returns (objects.h), and a retry goes
 * to the receipt under its previous_id. Choosing writes nothing. Concurrent requests choose the
 * same key, and the primary key decides between them. No transaction is open on entry or on return.
 */
#ifndef HOOKONCE_RECEIPT_KEY_H
#define HOOKONCE_RECEIPT_KEY_H

#include "inbox/request.h"

/* Fills the keys of up to DB_BATCH_MAX requests, usually with one statement or none. */
enum status receipt_keys_choose(struct db *db, int statement_ms, struct request *const *requests,
                                int count);
/* Takes the ids of a restored request for its keys, unless it has others. ST_NOMEM. */
enum status receipt_keys_keep(struct request *r);
/* Gives the request's i-th event its chosen key, if it has one. */
void receipt_key_apply(const struct request *r, int i, struct event *event);

/* Returns whether the event came without a usable id or type, and so needs a review. A parked event
 * has a review of its own. */
bool receipt_key_is_missing(const struct event *event) MUST_CHECK;
/* Opens that review for a committed receipt, unless the endpoint has had one. A failure is only
 * logged: the event is safe, and the next such event tries again. */
void receipt_key_report_missing(struct db *db, const struct receipt *receipt);
/* Returns whether a request's only event cannot be stored without receipt_keys_choose. */
bool receipt_key_needs_query(const struct request *r, const struct event *event) MUST_CHECK;
/* Returns whether the responder fetches the request's event from the provider. */
bool receipt_key_is_fetched(const struct request *r) MUST_CHECK;

/* A recurring event whose request failed. */
struct missed_event {
    const struct conf_endpoint *section;
    const char *endpoint; /* the section's name, or a tenant's */
    const char *id;
    int64_t age_ms; /* since the request failed */
};

/* Writes the key of a receipt that makes up for the request: one that it would have duplicated, or
 * a later one. If there is none, writes the key that the next request will get. key may be
 * missed->id, and is unchanged after a failure. */
enum status recurring_key(struct db *db, const struct db_limits *limits,
                          const struct missed_event *missed, char *key, size_t room);

#endif
