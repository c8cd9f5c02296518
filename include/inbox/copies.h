/* copies.h: makes one event of the copies that a provider sends to several subscriptions, each
 * under an id of its own (shared_id in preset.h). They all take the id of the first as their key.
 *
 * The request context gets the member "copy" on arrival, so that it survives the spool. That is a
 * digest of the shared id, the type, the query, and the signature, which stands for the body and
 * the app. The first copy claims the digest in hookonce_signatures, before its receipt is written.
 * The receipt's primary key then decides between the copies, whichever of them is stored first.
 *
 * Owns nothing. No transaction is open on entry or on return. */
#ifndef HOOKONCE_COPIES_H
#define HOOKONCE_COPIES_H

#include "inbox/digest_claim.h"

/* Adds the member to the context of a request that may have copies. ST_NOMEM. */
enum status copies_note(struct request *r);
bool copies_are_noted(const struct request *r) MUST_CHECK;

/* Gives such a request the key of its first copy, unless receipt_keys_choose has found another. */
extern const struct digest_kind copies_digest;

/* If a copy has arrived under id, replaces id with the key that it took. */
enum status copies_find_key(struct db *db, const struct db_limits *limits, const char *endpoint,
                            char *id, size_t room);

#endif
