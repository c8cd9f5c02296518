#include "admin/forwards.h"

#include "admin/forwards.sql.h"
#include "admin/sql.h"

#include <stdio.h>

const char *forwards_latest_sinks(const struct conf *conf, char out[FORWARDS_LATEST_MAX])
{
    size_t len = 0;

    out[0] = '\0';
    for (int i = 0; conf != NULL && i < conf->sink_count; i++) {
        if (conf->sinks[i].latest)
            len +=
                (size_t)snprintf(out + len, FORWARDS_LATEST_MAX - len, "%.*s %s\n", CONF_NAME_MAX,
                                 conf->sinks[i].name, conf_time_place(&conf->sinks[i]));
    }
    return out;
}

/* The trigger hookonce_enqueue_again reads the setting. */
enum status forwards_overrule_latest(struct db *db)
{
    return db_script(db, "SET LOCAL hookonce.chosen = on");
}

enum status forwards_count_resend(struct db *db, const char *ids, struct forwards_resend *counts)
{
    struct db_rows *rows;
    enum status status = db_query(db, SQL(forwards_resend, .ids = TEXT(ids)), &rows);

    if (status == ST_OK)
        *counts = (struct forwards_resend){db_number(rows, 0, 0), db_number(rows, 0, 1),
                                           db_number(rows, 0, 2)};
    db_rows_free(rows);
    return status;
}

enum status forwards_count_risky(struct db *db, const struct conf *conf, const char *ids,
                                 const char *replays, int64_t *count)
{
    struct buf windows;
    enum status status;

    *count = 0;
    buf_init(&windows, SQL_TEXT_MAX);
    for (int i = 0; conf != NULL && i < conf->sink_count; i++) {
        if (conf->sinks[i].forwarded != NULL && conf->sinks[i].window > 0)
            buf_format(&windows, "%s %ld\n", conf->sinks[i].name, conf->sinks[i].window);
    }
    status = buf_status(&windows, ST_NOMEM);
    if (status == ST_OK)
        status = sql_count(db,
                           SQL(forwards_risky, .ids = TEXT(ids), .windows = TEXT(windows.data),
                               .replays = TEXT(replays)),
                           count);
    buf_release(&windows);
    return status;
}
