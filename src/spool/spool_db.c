#include "spool/spool_db.h"

#include "common/clock.h"
#include "postgres/db_read_only.h"
#include "spool/spool_db.sql.h"

#include <stdio.h>
#include <unistd.h>

enum { CLOCK_SLACK_US = 20000 };

/* Fails on a standby, and if the table is missing, locked or forbidden. */
static const char writable_sql[] =
    "WITH nothing AS (INSERT INTO webhook_inbox (provider) SELECT '' WHERE false)\n"
    "SELECT (extract(epoch FROM clock_timestamp()) * 1000000)::bigint";

/* Clocks that agree as far as a round trip can tell get the offset 0. Otherwise the error of each
 * measurement could swap two events that were spooled in quick succession. */
enum status spool_db_check(struct db *db, int64_t *clock_offset_us)
{
    int64_t before = clock_wall_us(), after, theirs;

    TRY(db_count(db, writable_sql, NULL, &theirs));
    after = clock_wall_us();
    *clock_offset_us =
        theirs < before - CLOCK_SLACK_US || theirs > after + CLOCK_SLACK_US ? theirs - after : 0;
    return db_require_writable(db);
}

enum status spool_db_note_arrival(struct db *db, const struct conf_endpoint *endpoint,
                                  const char *ids, int64_t arrived_us)
{
    return db_query(db,
                    SQL(spool_db_arrival, .provider = TEXT(endpoint->policy.scheme->provider),
                        .endpoint = TEXT(endpoint->name), .event_ids = TEXT(ids),
                        .arrived_us = INT(arrived_us)),
                    NULL);
}

const char *spool_db_name(const char *path, char name[SPOOL_NAME_MAX])
{
    char host[64] = "";

    gethostname(host, sizeof(host) - 1);
    snprintf(name, SPOOL_NAME_MAX, "%s:%s", host, path);
    return name;
}

enum status spool_db_report(struct db *db, const char *name, const struct spool_usage *usage)
{
    return db_query(db,
                    SQL(spool_db_report, .spool = TEXT(name), .files = INT(usage->files),
                        .bytes = INT(usage->bytes), .oldest_seconds = INT(usage->oldest_seconds),
                        .failing = INT(usage->failing), .bad = INT(usage->bad)),
                    NULL);
}

enum status spool_db_depths(struct db *db, const char *path, struct db_rows **rows)
{
    char name[SPOOL_NAME_MAX];

    return db_query(
        db,
        SQL(spool_db_depths, .own_spool = TEXT(path == NULL ? NULL : spool_db_name(path, name))),
        rows);
}
