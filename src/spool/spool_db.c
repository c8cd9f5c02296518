#include "spool/spool_db.h"

#include "common/clock.h"

#include <stdio.h>
#include <unistd.h>

enum { NAME_LEN = CONF_PATH_MAX + 80, CLOCK_SLACK_US = 20000 };

extern const char spool_db_arrival_sql[], spool_db_report_sql[], spool_db_depths_sql[];

static enum status execute(struct db *db, const char *sql, const struct db_params *params)
{
    struct db_rows *rows;
    enum status status = db_query(db, sql, params, &rows);

    db_rows_free(rows);
    return status;
}

/* Fails on a standby, and if the table is missing, locked or forbidden. */
static const char writable_sql[] =
    "WITH nothing AS (INSERT INTO webhook_inbox (provider) SELECT '' WHERE false)\n"
    "SELECT (extract(epoch FROM clock_timestamp()) * 1000000)::bigint";

/* Clocks that agree as far as a round trip can tell get the offset 0. Otherwise the error of each
 * measurement could swap two events that were spooled in quick succession. */
enum status spool_db_check(struct db *db, int64_t *clock_offset_us)
{
    int64_t before = clock_wall_us(), after, theirs;
    enum status status = db_count(db, writable_sql, NULL, &theirs);

    after = clock_wall_us();
    if (status == ST_OK)
        *clock_offset_us = theirs < before - CLOCK_SLACK_US || theirs > after + CLOCK_SLACK_US
                               ? theirs - after
                               : 0;
    return status;
}

enum status spool_db_note_arrival(struct db *db, const struct conf_endpoint *endpoint,
                                  const char *ids, int64_t arrived_us)
{
    struct db_params params = {0};

    db_text(&params, endpoint->policy.scheme->provider);
    db_text(&params, endpoint->name);
    db_text(&params, ids);
    db_int(&params, arrived_us);
    return execute(db, spool_db_arrival_sql, &params);
}

static const char *name_spool(const char *path, char name[NAME_LEN])
{
    char host[64] = "";

    gethostname(host, sizeof(host) - 1);
    snprintf(name, NAME_LEN, "%s:%s", host, path);
    return name;
}

enum status spool_db_report(struct db *db, const char *path, const struct spool_usage *usage)
{
    struct db_params params = {0};
    char name[NAME_LEN];

    db_text(&params, name_spool(path, name));
    db_int(&params, usage->files);
    db_int(&params, usage->bytes);
    db_int(&params, usage->oldest_seconds);
    db_int(&params, usage->failing);
    db_int(&params, usage->bad);
    return execute(db, spool_db_report_sql, &params);
}

enum status spool_db_depths(struct db *db, const char *path, struct db_rows **rows)
{
    struct db_params params = {0};
    char name[NAME_LEN];

    db_text(&params, path == NULL ? NULL : name_spool(path, name));
    return db_query(db, spool_db_depths_sql, &params, rows);
}
