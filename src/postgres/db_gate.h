/* db_gate.h: the schema gate, for the files db*.c alone. It is the only check of the schema
 * version, so every other statement may assume DB_SCHEMA_OLDEST or later.
 * The check travels in a session's first transaction, before the caller's statement. It therefore
 * costs no round trip, and if it fails, the server skips everything after it. Only success is
 * remembered: the first transaction after hookonce migrate works. */
#ifndef HOOKONCE_DB_GATE_H
#define HOOKONCE_DB_GATE_H

#include "db_pipeline.h"

/* Writes the steps that must follow BEGIN and the settings, and returns their number:
 * DB_GATE_STEPS, or 0 if no check is due. params and rows are zeroed storage that must outlive the
 * steps. */
size_t gate_steps(const struct db *db, struct db_step *steps,
                  struct db_params params[DB_GATE_STEPS], struct db_rows **rows);

/* Returns the oid of the table for which every transaction checks that row-level security is still
 * off; 0: none. Hidden bindings would make events look ignored, which no later check could undo. */
int64_t gate_watched_table(const struct db *db);

/* As db_require_current_schema, but from the result of the last check. */
enum status gate_require_current(struct db *db);

#endif
