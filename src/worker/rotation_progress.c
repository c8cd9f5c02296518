#include "worker/rotation_progress.h"

#include "common/log.h"
#include "conf/rotation.h"
#include "worker/rotation_progress.sql.h"

static const struct db_limits limits = {.statement_ms = 4000, .lock_ms = 500};

bool rotation_awaits(const struct conf_sink *sink)
{
    return sink->type != SINK_STDOUT;
}

static enum status check(struct db *db, const struct conf_endpoint *e, bool *is_due)
{
    SCOPED(buf) sinks = BUF(INT32_MAX);
    SCOPED(db_rows) *rows = NULL;

    buf_text(&sinks, "");
    for (int i = 0; i < e->forwards.count; i++) {
        if (rotation_awaits(e->forwards.sinks[i]))
            buf_format(&sinks, "%s%s", sinks.len > 0 ? " " : "", e->forwards.sinks[i]->name);
    }
    TRY(buf_status(&sinks, ST_NOMEM));
    TRY(db_transaction(db, &limits,
                       SQL(rotation_check, .endpoint = TEXT(e->name),
                           .rotation = INT(e->rotation.id), .sinks = TEXT(sinks.data)),
                       &rows));
    *is_due = db_true(rows, 0, DB_ONLY_COLUMN);
    return ST_OK;
}

static enum status advance(struct db *db, const struct conf_endpoint *e)
{
    char error[CONF_ERROR_MAX] = "";
    bool is_due = false;

    TRY(check(db, e, &is_due));
    if (!is_due)
        return ST_OK;
    if (rotation_expire(e, error)) {
        log_say("the old secret of endpoint %s has expired", e->name);
        return db_transaction(
            db, &limits,
            SQL(rotation_note_expiry, .endpoint = TEXT(e->name), .rotation = INT(e->rotation.id)),
            NULL);
    }
    log_say("the old secret of endpoint %s cannot expire: %s", e->name, error);
    return db_transaction(db, &limits,
                          SQL(rotation_note_error, .endpoint = TEXT(e->name),
                              .rotation = INT(e->rotation.id), .error = TEXT(error)),
                          NULL);
}

void rotation_advance(struct db *db, const struct conf *conf)
{
    for (const struct conf_endpoint *e = conf->endpoints; e < conf->endpoints + conf->count; e++) {
        if (e->wrong == NULL && e->rotation.state == ROTATION_OPEN && advance(db, e) != ST_OK)
            log_say("cannot check the new secret of endpoint %s: %s", e->name, db_error(db));
    }
}
