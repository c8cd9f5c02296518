/* spool_health.h: the state of this host's spool, read from disk, and of other hosts' spools, as
 * they reported it. health.h turns it into findings. Changes nothing. Points into the
 * configuration. */
#ifndef HOOKONCE_SPOOL_HEALTH_H
#define HOOKONCE_SPOOL_HEALTH_H

#include "postgres/db.h"
#include "spool/spool.h"

#define SPOOL_SUMMARY_MAX (CONF_PATH_MAX + 600)

struct spool_state {
    const char *name; /* DIRECTORY, or HOST:DIRECTORY for a reported one */
    struct spool_usage usage;
    bool may_be_shared; /* see conf_spool_may_be_shared; known only for this host's spool */
    bool database_full; /* why the files wait; known only for this host's spool */
    char error[SPOOL_ERROR_MAX]; /* why a local spool accepts no requests; else "" */
};

struct spool_health {
    struct spool_state local; /* name NULL: no spool, or hidden from this user */
    struct db_rows *reported; /* the other hosts' spools; NULL: not loaded */
};

/* Reads the local spool; conf may be NULL. Needs no spool_health_release. */
void spool_health_local(const struct conf *conf, struct spool_health *health);
/* Reads the local spool and the reported ones. spool_health_release must follow in any case. */
enum status spool_health_load(struct db *db, const struct conf *conf, struct spool_health *health);
void spool_health_release(struct spool_health *health);

/* Gives the n-th spool, the local one first. Returns false after the last. */
bool spool_health_at(const struct spool_health *health, int n,
                     struct spool_state *state) MUST_CHECK;
struct spool_usage spool_health_total(const struct spool_health *health);

/* Returns ST_OK, ST_CHECK_WARNING or ST_CHECK_CRITICAL. */
enum status spool_state_level(const struct spool_state *state);
/* Describes a spool in a line, with the remedy for any problem. Returns out. */
const char *spool_state_summary(const struct spool_state *state, char out[SPOOL_SUMMARY_MAX]);

#endif
