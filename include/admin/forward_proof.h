/* forward_proof.h: what shows that a forward reaches its application: a delivered event, or the
 * last connection test. The page Setup, doctor and status all take it from here. No transaction may
 * be open on entry. */
#ifndef HOOKONCE_ADMIN_FORWARD_PROOF_H
#define HOOKONCE_ADMIN_FORWARD_PROOF_H

#include "conf/conf.h"
#include "postgres/db.h"

#define FORWARD_PROOF_MAX 512

struct forward_proof {
    enum {
        PROOF_NONE,
        PROOF_TEST_PASSED, /* and no recent event was delivered */
        PROOF_TEST_FAILED, /* and no event was delivered since */
        PROOF_DELIVERED,   /* an event that is no test */
    } kind;
    char text[FORWARD_PROOF_MAX];
};

/* Returns whether the sink is a forward whose connection can be tested. */
bool forward_proof_applies(const struct conf_sink *sink);
/* Any other sink gets PROOF_NONE. */
enum status forward_proof_load(struct db *db, const struct conf_sink *sink,
                               struct forward_proof *proof);
/* Stores the result of a connection test. error is NULL if it has passed. */
enum status forward_proof_store_test(struct db *db, const char *forward, const char *error);

#endif
