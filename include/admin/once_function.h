/* once_function.h: checks the SQL function hookonce_once. An application that shares
 * the database can overwrite it by accident, typically with a test stub in one of its migrations.
 * migrate restores it (repair.h).
 */
#ifndef HOOKONCE_ADMIN_ONCE_FUNCTION_H
#define HOOKONCE_ADMIN_ONCE_FUNCTION_H

#include "postgres/db.h"

enum once_state {
    ONCE_UNKNOWN, /* these programs do not support the schema version, or there are no tables */
    ONCE_INTACT,
    ONCE_REPLACED,
    ONCE_DROPPED,
};

/* Compares the function with its definition in the schema's version. */
enum status once_function_check(struct db *db, enum once_state *state) MUST_CHECK;

/* A row for each function of that name that belongs to no inbox, and that a call may reach
 * instead. SHADOW_DELEGATES: its body calls a hookonce_once. The caller frees the rows. */
enum { SHADOW_SIGNATURE, SHADOW_DELEGATES };
enum status once_function_shadows(struct db *db, struct db_rows **rows) MUST_CHECK;

#endif
