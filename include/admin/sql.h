/* sql.h: runs statements that share conditions and expressions.
 * Listing, counting and changing events must agree on what "failed" or "this endpoint" means. So
 * such a condition is written once, as a named part of a .sql file, and a statement refers to it as
 * psql refers to a variable: ":receipt_failed" stands for the part "-- name: receipt_failed". The
 * build lists the parts, and rejects an unknown name. Parts may refer to other parts, and
 * sql_parts.sql has those that several modules use. Values are always parameters, never parts. */
#ifndef HOOKONCE_ADMIN_SQL_H
#define HOOKONCE_ADMIN_SQL_H

#include "common/buf.h"
#include "postgres/db.h"

enum { SQL_TEXT_MAX = 65536 }; /* bytes of a statement with its parts */

struct sql_part {
    const char *name, *sql;
};

/* Appends sql with its parts filled in. extra: parts that the caller chooses at run time, ending
 * with one that has no name; may be NULL. */
void sql_expand(struct buf *out, const char *sql, const struct sql_part *extra);
/* Returns the expanded form of a constant, for the functions of db.h that need a text that lives as
 * long as the process. extra must be constant too. Returns NULL without memory. */
const char *sql_expand_constant(const char *sql, const struct sql_part *extra) MUST_CHECK;

/* As db_query and db_count, with the shared parts filled in. */
enum status sql_query(struct db *db, const char *sql, const struct db_params *params,
                      struct db_rows **rows);
enum status sql_count(struct db *db, const char *sql, const struct db_params *params,
                      int64_t *count);
/* The same with the extra parts of sql_expand. */
enum status sql_query_with(struct db *db, const struct sql_part *extra, const char *sql,
                           const struct db_params *params, struct db_rows **rows);
enum status sql_count_with(struct db *db, const struct sql_part *extra, const char *sql,
                           const struct db_params *params, int64_t *count);
/* As sql_query, but discards the rows. */
enum status sql_execute(struct db *db, const char *sql, const struct db_params *params);

#endif
