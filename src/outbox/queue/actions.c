#include "outbox/queue_actions.h"

extern const char queue_lock_sql[], queue_retry_sql[], queue_resend_sql[],
    queue_resend_to_sink_sql[], queue_forget_resend_sql[], queue_skip_sql[],
    queue_skip_for_sink_sql[], queue_release_sql[], queue_make_due_sql[];

static enum status execute(struct db *db, const char *sql, const char *ids, const char *sink,
                           const char *note)
{
    struct db_params params = {0};
    struct db_rows *rows = NULL;
    enum status status;

    db_text(&params, ids);
    db_text(&params, sink);
    db_text(&params, note);
    status = db_query(db, sql, &params, &rows);
    db_rows_free(rows);
    return status;
}

/* Runs the statements, which end with NULL, and then queue_release_sql. */
static enum status change(struct db *db, const char *const *statements, const char *ids,
                          const char *sink, const char *note)
{
    enum status status = ST_OK;

    for (; status == ST_OK && *statements != NULL; statements++)
        status = execute(db, *statements, ids, sink, note);
    return status == ST_OK ? execute(db, queue_release_sql, ids, sink, note) : status;
}

enum status queue_lock(struct db *db, const char *ids)
{
    return execute(db, queue_lock_sql, ids, NULL, NULL);
}

enum status queue_retry(struct db *db, const char *ids, const char *sink)
{
    static const char *const for_all[] = {queue_retry_sql, queue_resend_sql, NULL};
    static const char *const for_one[] = {queue_retry_sql, queue_forget_resend_sql,
                                          queue_resend_to_sink_sql, NULL};
    /* The queue's statistics are stale, and a scan would compare each row with each id. */
    enum status status = db_script(db, "SET LOCAL enable_seqscan = off; SET LOCAL jit = off");

    return status == ST_OK ? change(db, sink == NULL ? for_all : for_one, ids, sink, "sent again")
                           : status;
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

    return change(db, statements, ids, sink, "skipped");
}

enum status queue_make_due(struct db *db, const char *destination)
{
    return execute(db, queue_make_due_sql, NULL, destination, NULL);
}
