/* db_plan_steps.h: the steps behind db_plans.h, for db.c alone. */
#ifndef HOOKONCE_DB_PLAN_STEPS_H
#define HOOKONCE_DB_PLAN_STEPS_H

#include "db_pipeline.h"

/* Writes the steps that precede a round trip's first statement, and returns their number. The
 * caller frees *rows after the round trip. */
size_t plan_steps(const struct db *db, struct db_step steps[DB_PLAN_STEPS],
                  struct db_rows **rows) MUST_CHECK;

#endif
