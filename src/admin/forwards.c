#include "admin/forwards.h"

#include "admin/sql.h"

extern const char forwards_resend_sql[], forwards_risky_sql[], forwards_rekeying_sql[];

enum status forwards_count_resend(struct db *db, const char *ids, struct forwards_resend *counts)
{
    struct db_params params = {0};
    struct db_rows *rows;
    enum status status;

    db_text(&params, ids);
    status = db_query(db, forwards_resend_sql, &params, &rows);
    if (status == ST_OK)
        *counts = (struct forwards_resend){db_number(rows, 0, 0), db_number(rows, 0, 1),
                                           db_number(rows, 0, 2)};
    db_rows_free(rows);
    return status;
}

enum status forwards_count_risky(struct db *db, const struct conf *conf, const char *ids,
                                 const char *replays, int64_t *count)
{
    struct db_params params = {0};
    struct buf windows;
    enum status status;

    *count = 0;
    buf_init(&windows, SQL_TEXT_MAX);
    for (int i = 0; conf != NULL && i < conf->sink_count; i++) {
        if (conf->sinks[i].forwarded != NULL && conf->sinks[i].window > 0)
            buf_format(&windows, "%s %ld\n", conf->sinks[i].name, conf->sinks[i].window);
    }
    db_text(&params, ids);
    db_text(&params, windows.data);
    db_text(&params, replays);
    status = buf_status(&windows, ST_NOMEM);
    if (status == ST_OK)
        status = db_count(db, forwards_risky_sql, &params, count);
    buf_release(&windows);
    return status;
}

enum rekeying { REKEY_BY_TRIGGER, REKEY_BY_UPDATE, REKEY_IMPOSSIBLE };

static enum status find_rekeying(struct db *db, enum rekeying *how)
{
    struct db_rows *rows;
    enum status status = db_query(db, forwards_rekeying_sql, NULL, &rows);

    *how = REKEY_IMPOSSIBLE;
    if (status == ST_OK && db_true(rows, 0, 0))
        *how = REKEY_BY_TRIGGER;
    else if (status == ST_OK && db_true(rows, 0, 1))
        *how = REKEY_BY_UPDATE;
    db_rows_free(rows);
    return status;
}

enum status forwards_count_same_key(struct db *db, const char *ids, int64_t *count)
{
    struct forwards_resend counts = {0};
    enum rekeying how;
    enum status status = find_rekeying(db, &how);

    if (status == ST_OK && how == REKEY_IMPOSSIBLE)
        status = forwards_count_resend(db, ids, &counts);
    *count = counts.unmarked;
    return status;
}

/* Does what hookonce_message_replayed does from schema version 27. */
static const char rekey_sql[] =
    "UPDATE outbox\n"
    "   SET payload = payload || jsonb_build_object('replay', extract(epoch FROM now())::text)\n"
    " WHERE id = ANY ((SELECT $1::bigint[])::bigint[])";

enum status forwards_rekey(struct db *db, const char *ids)
{
    struct db_params params = {0};
    enum rekeying how;
    enum status status = find_rekeying(db, &how);

    db_text(&params, ids);
    return status == ST_OK && how == REKEY_BY_UPDATE ? sql_execute(db, rekey_sql, &params) : status;
}
