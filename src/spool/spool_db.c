#include "spool/spool_db.h"

#include <stdio.h>
#include <unistd.h>

enum { NAME_LEN = CONF_PATH_MAX + 80 };

/* Has a row if table $1 has column $2, and the role has privilege $3 on it. */
static const char allowed_sql[] = "SELECT FROM pg_attribute\n"
                                  " WHERE attrelid = to_regclass($1) AND attname = $2\n"
                                  "   AND has_column_privilege(attrelid, attnum, $3)";

struct optional_statement {
    const char *table, *column, *privilege, *sql;
};

static enum status query_if_allowed(struct db *db, const struct optional_statement *statement,
                                    const struct db_params *params, struct db_rows **rows)
{
    struct db_params needs = {0};
    enum status status;
    bool allowed;

    db_text(&needs, statement->table);
    db_text(&needs, statement->column);
    db_text(&needs, statement->privilege);
    status = db_query(db, allowed_sql, &needs, rows);
    allowed = status == ST_OK && db_rows_count(*rows) > 0;
    db_rows_free(*rows);
    *rows = NULL;
    return allowed ? db_query(db, statement->sql, params, rows) : status;
}

static enum status run_if_allowed(struct db *db, const struct optional_statement *statement,
                                  const struct db_params *params)
{
    struct db_rows *rows;
    enum status status = query_if_allowed(db, statement, params, &rows);

    db_rows_free(rows);
    return status;
}

/* Fails on a standby, and if the table is missing, locked or forbidden. */
static const char writable_sql[] = "INSERT INTO webhook_inbox (provider) SELECT '' WHERE false";

enum status spool_db_writable(struct db *db)
{
    struct db_rows *rows;
    enum status status = db_query(db, writable_sql, NULL, &rows);

    db_rows_free(rows);
    return status;
}

/* $1 provider, $2 endpoint, $3 ids, $4 microseconds since 1970. A file is noted in one statement,
 * so its first id tells whether that has happened. */
static const struct optional_statement arrival = {
    "hookonce_history", "what", "INSERT",
    "INSERT INTO hookonce_history (provider, endpoint, event_id, at, what)\n"
    "SELECT provider, endpoint, event_id, arrived, 'arrived, and was spooled to disk'\n"
    "  FROM webhook_inbox, to_timestamp($4 / 1e6) AS arrived\n"
    " WHERE provider = $1 AND endpoint = $2\n"
    "   AND event_id IN (SELECT unnest(string_to_array($3, chr(10))))\n"
    "   AND NOT EXISTS (SELECT FROM hookonce_history\n"
    "                    WHERE event_id = split_part($3, chr(10), 1) AND endpoint = $2\n"
    "                      AND at = to_timestamp($4 / 1e6))"};

enum status spool_db_note_arrival(struct db *db, const struct conf_endpoint *endpoint,
                                  const char *ids, int64_t arrived_us)
{
    struct db_params params = {0};

    db_text(&params, endpoint->policy.scheme->provider);
    db_text(&params, endpoint->name);
    db_text(&params, ids);
    db_int(&params, arrived_us);
    return run_if_allowed(db, &arrival, &params);
}

static const char *name_spool(const char *path, char name[NAME_LEN])
{
    char host[64] = "";

    gethostname(host, sizeof(host) - 1);
    snprintf(name, NAME_LEN, "%s:%s", host, path);
    return name;
}

/* $1 name, $2 files, $3 bytes, $4 age of the oldest, $5 failing, $6 bad. */
static const struct optional_statement report = {
    "webhook_responders", "spool_files", "UPDATE",
    "INSERT INTO webhook_responders (process, seen_at, ended_at, spool_files, spool_bytes,\n"
    "                                spool_oldest_at, spool_failing, spool_bad)\n"
    "VALUES ($1, '-infinity', now(), $2, $3,\n"
    "        CASE WHEN $2 > 0 THEN now() - make_interval(secs => $4) END, $5, $6)\n"
    "    ON CONFLICT (process)\n"
    "    DO UPDATE SET ended_at = now(), spool_files = $2, spool_bytes = $3, spool_failing = $5,\n"
    "                  spool_bad = $6, spool_oldest_at = excluded.spool_oldest_at"};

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
    return run_if_allowed(db, &report, &params);
}

static const struct optional_statement depths = {
    "webhook_responders", "spool_files", "SELECT",
    "SELECT process, spool_files, spool_bytes,\n"
    "       extract(epoch FROM now() - spool_oldest_at)::bigint, spool_failing, spool_bad\n"
    "  FROM webhook_responders\n"
    " WHERE spool_files + spool_bad > 0 AND process IS DISTINCT FROM $1\n"
    " ORDER BY process"};

enum status spool_db_depths(struct db *db, const char *path, struct db_rows **rows)
{
    struct db_params params = {0};
    char name[NAME_LEN];

    db_text(&params, path == NULL ? NULL : name_spool(path, name));
    return query_if_allowed(db, &depths, &params, rows);
}
