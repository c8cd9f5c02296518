/* digest_claim.h: runs a statement by which a request claims a digest in hookonce_signatures,
 * before its receipt is written. A batch runs it for all its requests in one transaction, and a
 * single request is a batch of one. No transaction is open on entry or on return. */
#ifndef HOOKONCE_INBOX_DIGEST_CLAIM_H
#define HOOKONCE_INBOX_DIGEST_CLAIM_H

#include "inbox/request.h"

/* One request's statement. */
struct digest_claim {
    const char *sql; /* NULL: the request claims nothing */
    struct db_params params;
    struct buf values; /* owns what the parameters do not take from the request */
    /* The start of the digest. Statements run in this order, so that two batches do not deadlock.
     */
    unsigned char order[16];
};

struct digest_kind {
    /* Fills a zeroed claim, if the request needs one. */
    enum status (*describe)(const struct request *r, struct digest_claim *claim);
    /* Reads the statement's committed result. */
    enum status (*read)(struct request *r, const struct db_rows *rows);
};

/* Claims the digests of up to DB_BATCH_MAX requests, and returns the first failure. Repeating that
 * gives the same result. statement_ms: as in struct db_limits. */
enum status digests_claim(struct db *db, int statement_ms, const struct digest_kind *kind,
                          struct request *const *requests, int count);

#endif
