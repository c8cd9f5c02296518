/* spool_witness.h: tells a failing database from a file that it cannot take. An error does not say
 * which it is: a timeout, a lost session or a trigger's exception may meet one event, or all. So
 * the files that wait behind the failed one are tried, and each is rolled back, which keeps their
 * order. A witness is one that the database would take. No transaction is open on entry or return,
 * and the session's deadline is changed. */
#ifndef HOOKONCE_SPOOL_WITNESS_H
#define HOOKONCE_SPOOL_WITNESS_H

#include "conf/conf.h"
#include "postgres/db.h"
#include "spool/spool.h"

struct spool_witnesses {
    const struct conf *conf;
    struct db *db;
    struct spool *spool;
    const struct spool_entry *files; /* the candidates */
    size_t count;
    int ms; /* the time for one candidate; a search that has taken longer ends after two */
    /* If any candidate is of this endpoint, only those count, because another endpoint's event may
     * not need the table that is locked. May be NULL. */
    const char *endpoint;
};

/* Returns whether a witness was found in time. */
bool spool_witness_find(const struct spool_witnesses *candidates) MUST_CHECK;

#endif
