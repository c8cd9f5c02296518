/* schema.h: migrations, and queries about the schema. Sessions as in db.h, with the schema gate
 * off (db_require_schema) unless the schema is known to be current. */
#ifndef HOOKONCE_ADMIN_SCHEMA_H
#define HOOKONCE_ADMIN_SCHEMA_H

#include "admin/repair.h"
#include "common/compiler.h"
#include "common/status.h"
#include "postgres/db.h"

/* A numbered file of db/migrations, built into the program (build/migrations.c). */
struct migration {
    int version;
    const char *name; /* "001_inbox.sql" */
    const char *sql;
};
extern const struct migration migrations[];
extern const size_t migrations_count;

/* Generated from db/schema.sql by schema_code.awk: the script that gives the newest version its
 * functions and views, and the WITH clause that lists the objects of every version. */
extern const char schema_code_sql[];
extern const char schema_objects_sql[];

/* Repairs the schema, and applies the missing migrations and then schema_code_sql, in one
 * transaction under an advisory lock, so that several hosts may start at once. While a long reader
 * such as a backup holds a table, retries until the deadline without blocking requests. Leaves
 * hookonce's objects with the inbox's owner, as far as the role may. *applied counts the applied
 * migrations. ST_REFUSED: see repair->obstacle. */
enum status schema_migrate(struct db *db, struct repair *repair, int *applied);

/* Finds what schema_migrate would repair, in a read-only way (repair_check). */
enum status schema_check(struct db *db, struct repair *repair);

/* Finds the next step to an index that the migrations leave out for large tables. *rows has a
 * statement to run outside a transaction, or is NULL: nothing is left to do. only: the name of one
 * index; NULL: all. */
enum status schema_next_index(struct db *db, const char *only, struct db_rows **rows);
/* Finds such an index that should exist before schema_migrate. *rows has its name, or is NULL. */
enum status schema_early_index(struct db *db, struct db_rows **rows);

/* Returns the newest migration that the tables have, which may be a later release's. 0: there are
 * no tables, or the query failed, as when the role lacks a privilege. */
int schema_version(struct db *db) MUST_CHECK;

/* The following functions explain why a migration cannot run, or failed. *rows is NULL, or has one
 * row. */

/* Explains a migration for which the role lacked a privilege: *rows has one sentence that names who
 * may migrate, or the missing GRANT; and whether another role owns the tables. */
enum status schema_explain_denial(struct db *db, struct db_rows **rows);

/* Columns of schema_find_elsewhere. */
enum { ELSEWHERE_SCHEMAS /* comma-separated */, ELSEWHERE_PATH };
/* Finds inboxes in other schemas, if the session's schema has none or, without a schema, if the
 * search_path reaches none: schema_migrate would make a second inbox. */
enum status schema_find_elsewhere(struct db *db, struct db_rows **rows);

/* Columns of schema_missing: the schema that the search_path names first, if it does not exist. */
enum { NO_SCHEMA_NAME, NO_SCHEMA_PATH };
enum status schema_missing(struct db *db, struct db_rows **rows);

/* Columns of schema_unexpected_roles: roles whose privileges are not from roles.sql.
 */
enum {
    OPEN_ROLES /* comma-separated */,
    OPEN_TABLES /* comma-separated */,
    OPEN_JSON /* the roles, as a list */,
    OPEN_ROWS /* false: row-level security keeps them out of all but the views */
};
/* *rows is NULL, or has one row. */
enum status schema_unexpected_roles(struct db *db, struct db_rows **rows);

/* Columns of schema_name_collisions: another program's relations that have names of hookonce's
 * tables. */
enum { TAKEN_NAMES /* comma-separated */, TAKEN_SCHEMA };
enum status schema_name_collisions(struct db *db, struct db_rows **rows);

#endif
