/* db_pipeline.h: sends statements together, in one round trip, for db.c alone. Prepares statements
 * that are repeated. Leaves the session usable, or without a connection. The caller ends the
 * transaction. */
#ifndef HOOKONCE_DB_PIPELINE_H
#define HOOKONCE_DB_PIPELINE_H

#include "db_session.h"

struct db_rows {
    const struct pq *pq;
    PGresult *result;
};

struct db_step {
    const char *sql;
    const struct db_params *params; /* NULL: none */
    const char *tag;                /* the command tag that the result must have; NULL: any */
    bool often;            /* sql is worth preparing, and stays unchanged for the process's life */
    bool flush;            /* the server sends the results so far before it runs the next step */
    struct db_rows **rows; /* receives the result; NULL: the result is discarded */
    /* Is told how the step ended, and returns the status that counts; may be NULL. */
    enum status (*on_result)(struct db *db, enum status status, struct db_rows **rows);
};

/* Each transaction takes up to 9 steps for BEGIN, the settings, a statement and COMMIT. The schema
 * gate and db_plans.c add their steps to the first. */
enum {
    DB_GATE_STEPS = 2,
    DB_PLAN_STEPS = 2,
    DB_STEPS_MAX = DB_BATCH_MAX * 9 + DB_GATE_STEPS + DB_PLAN_STEPS
};

/* Runs all steps. Returns the first failure; the server skips the steps after a failure. *commits
 * counts the confirmed COMMITs. The caller frees the steps' rows, also after a failure. */
enum status db_pipeline(struct db *db, const struct db_step *steps, size_t count, int *commits);

#endif
