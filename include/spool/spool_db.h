/* spool_db.h: what the database records about spools: the depth of each, and when a replayed event
 * arrived. The session must be ready, with its deadline set and no open transaction. */
#ifndef HOOKONCE_SPOOL_DB_H
#define HOOKONCE_SPOOL_DB_H

#include "postgres/db.h"
#include "spool/spool.h"

/* The columns of spool_db_depths. */
enum { DEPTH_NAME, DEPTH_FILES, DEPTH_BYTES, DEPTH_OLDEST_SECONDS, DEPTH_FAILING, DEPTH_BAD };

/* Returns ST_OK if the inbox accepts writes at all. Writes nothing. Also measures by how much the
 * database's clock is ahead of this host's. */
enum status spool_db_check(struct db *db, int64_t *clock_offset_us);
/* Adds the arrival to the history of receipts, once. ids: one per line. */
enum status spool_db_note_arrival(struct db *db, const struct conf_endpoint *endpoint,
                                  const char *ids, int64_t arrived_us);
/* Writes the name of this host's spool at path, HOST:PATH. Returns name. */
#define SPOOL_NAME_MAX (CONF_PATH_MAX + 80)
const char *spool_db_name(const char *path, char name[SPOOL_NAME_MAX]);
/* Records the depth of the spool with that name. */
enum status spool_db_report(struct db *db, const char *name, const struct spool_usage *usage);
/* Lists the spools reported as not empty, except this host's at path (NULL: no exception). The
 * caller frees *rows, which may be NULL. */
enum status spool_db_depths(struct db *db, const char *path, struct db_rows **rows);

#endif
