#include "admin/forwards.h"

#include "admin/sql.h"

#include <stdio.h>

extern const char forwards_resend_sql[], forwards_risky_sql[];

const char *forwards_latest_sinks(const struct conf *conf, char out[FORWARDS_LATEST_MAX])
{
    size_t len = 0;

    out[0] = '\0';
    for (int i = 0; conf != NULL && i < conf->sink_count; i++) {
        if (conf->sinks[i].latest)
            len += (size_t)snprintf(out + len, FORWARDS_LATEST_MAX - len, "%.*s ",
                                    CONF_ENDPOINT_MAX, conf->sinks[i].name);
    }
    return out;
}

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
        status = sql_count(db, forwards_risky_sql, &params, count);
    buf_release(&windows);
    return status;
}
