#include "admin/tickets.h"

static enum status ask(struct db *db, const char *sql, const char *ticket, bool *yes)
{
    struct db_params params = {0};
    int64_t count = 0;

    *yes = false;
    db_text(&params, ticket);
    TRY(db_count(db, sql, &params, &count));
    *yes = count > 0;
    return ST_OK;
}

static const char use_sql[] =
    "WITH used AS (INSERT INTO hookonce_signatures (digest, events, expires_at)\n"
    "              VALUES (decode($1, 'hex'), '', now() + interval '1 year')\n"
    "              ON CONFLICT DO NOTHING RETURNING 1)\n"
    "SELECT count(*) FROM used";

enum status ticket_use(struct db *db, const char *ticket, bool *is_first)
{
    return ask(db, use_sql, ticket, is_first);
}

static const char find_sql[] =
    "SELECT count(*) FROM hookonce_signatures WHERE digest = decode($1, 'hex')";

enum status ticket_find(struct db *db, const char *ticket, bool *is_used)
{
    return ask(db, find_sql, ticket, is_used);
}
