/* awaited.h: receipts that await their provider's retry.
 *
 * In mode both, an event whose handler fails is kept for a worker, and its provider gets an error
 * too. The retry finds the receipt and applies it, unless a worker has been faster. The receipt
 * stops waiting when a retry is counted, which happens only before a success. This module runs no
 * handler: receive.c does. Sessions are as in receive.h. */
#ifndef HOOKONCE_AWAITED_H
#define HOOKONCE_AWAITED_H

#include "inbox/request.h"

/* Returns whether the request may be a retry that its id alone would not bring to its receipt. */
bool awaited_needs_key(const struct request *r) MUST_CHECK;
/* Chooses the key of such a request. Call it after store_look_up, whose choice it overrules. */
enum status awaited_choose_key(struct db *db, struct request *r);

/* A request whose object the responder fetches is a new event if that object has changed. Once its
 * receipt, key, is processed, this finishes the receipts that were kept with an older state, so
 * that no worker applies one later. A failure is only logged, because the request has succeeded. */
void awaited_supersede(struct db *db, const struct request *r, const char *key);

/* What a retry has found. Owns the event and the rows; releasing a zeroed struct is legal. */
struct awaited {
    bool exists;            /* a receipt awaits the retry */
    bool needs_handler;     /* and nobody has applied, skipped, parked or paused it */
    struct receipt receipt; /* with needs_handler: as it is stored, whatever the retry's body */
    struct event event;
    struct db_rows *rows;
};

/* Reads the receipt that has the retry's key. awaited_release must follow. */
enum status awaited_find(struct db *db, const struct receipt *retry, struct awaited *found);
void awaited_release(struct awaited *found);

/* Commits the error as a further failed attempt of the receipt. */
enum status awaited_fail(struct db *db, const struct receipt *retry, const char *error);
/* Resolves the review of a dead letter, if the receipt has been applied since. */
enum status awaited_resolve(struct db *db, const struct receipt *retry);

#endif
