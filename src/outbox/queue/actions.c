#include "outbox/queue_actions.h"

#include "outbox/queue/actions.sql.h"

static enum status execute(struct db *db, const char *sql, const struct db_params *params)
{
    struct db_rows *rows = NULL;
    enum status status = db_query(db, sql, params, &rows);

    db_rows_free(rows);
    return status;
}

/* Runs queue_release, and then the statements, which end with NULL. */
static enum status change(struct db *db, const char *const *statements, const char *ids,
                          const char *sink, bool resends)
{
    const struct db_params *params =
        PARAMS(queue_action, .ids = TEXT(ids), .sink = TEXT(sink),
               .note = TEXT(resends ? "sent again" : "skipped"), .resends = BOOL(resends));
    enum status status = execute(db, queue_release_sql, params);

    for (; status == ST_OK && *statements != NULL; statements++)
        status = execute(db, *statements, params);
    return status;
}

enum status queue_lock(struct db *db, const char *ids)
{
    return execute(db, SQL(queue_lock, .ids = TEXT(ids)));
}

enum status queue_retry(struct db *db, const char *ids, const char *sink)
{
    static const char *const for_all[] = {queue_retry_sql, queue_resend_sql, NULL};
    static const char *const for_one[] = {queue_retry_sql, queue_forget_resend_sql,
                                          queue_resend_to_sink_sql, NULL};
    /* The queue's statistics are stale, and a scan would compare each row with each id. */
    enum status status = db_script(db, "SET LOCAL enable_seqscan = off; SET LOCAL jit = off");

    return status == ST_OK ? change(db, sink == NULL ? for_all : for_one, ids, sink, true) : status;
}

/* The trigger hookonce_message_replayed reads the setting. */
enum status queue_replay(struct db *db, const char *ids)
{
    enum status status = db_script(db, "SET LOCAL hookonce.replaying = on");

    return status == ST_OK ? queue_retry(db, ids, NULL) : status;
}

enum status queue_skip(struct db *db, const char *ids, const char *sink)
{
    const char *const statements[] = {sink == NULL ? queue_skip_sql : queue_skip_for_sink_sql,
                                      NULL};

    return change(db, statements, ids, sink, false);
}

enum status queue_make_due(struct db *db, const char *destination)
{
    return execute(db, SQL(queue_make_due, .destination = TEXT(destination)));
}
