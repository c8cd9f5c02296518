/* db_policies.h: keeps row-level security from making a table look empty, for the files db*.c
 * alone. PostgreSQL filters rows silently. Its setting row_security = off turns that into an error,
 * but also for policies that allow every row, and for the tables of a handler. So once the schema
 * gate has noticed row-level security, this module reads the policies, and refuses just the
 * statements that name a table of hookonce whose rows may be hidden. Other sessions never read the
 * policies. */
#ifndef HOOKONCE_DB_POLICIES_H
#define HOOKONCE_DB_POLICIES_H

#include "db_pipeline.h"

/* The on_result of a step that fails if row-level security applies: has the transaction repeated.
 */
enum status policies_notice(struct db *db, enum status status, struct db_rows **rows);

typedef enum status policies_query(struct db *db, const char *sql, const struct db_params *params,
                                   struct db_rows **rows);

/* Reads the policies if that is due. query is db_query. No transaction may be open. */
enum status policies_refresh(struct db *db, policies_query *query);

/* Returns ST_DB_SCHEMA, and sets the session's error, if the statement might miss rows. */
enum status policies_check(struct db *db, const char *sql);

#endif
