/* Retries and skips events. */
#include "admin/events_filter.h"
#include "events_forwards.h"
#include "inbox/event_filter.h"
#include "inbox/receipt_codes.h"
#include "provider/field.h"

#include <json-c/json_tokener.h>

enum { ORIGINS_MAX = 64 << 20 };

/* $8: see extra_kind. Purged events have nothing to apply. */
#define QUALIFIES                                                                                  \
    EVENTS_MATCH(RECEIPT_STATE, CAUSE_CHOSEN(RECEIPT_CAUSE))                                       \
    "   AND CASE WHEN $8 = 'finished' AND processed_at IS NOT NULL THEN payload <> '{}'\n"         \
    "                         AND ($3 <> 'ignored' OR last_error IS NULL OR " WAS_FILTERED "\n"    \
    "                              OR $4 IS NOT NULL AND " WAS_SKIPPED ")\n"                       \
    "            WHEN $8 = 'held' AND " PAUSE_HELD " THEN true\n"                                  \
    "            ELSE " RECEIPT_FAILED " END\n"

/* An event's origin: all that its endpoint's filters depend on. */
#define ORIGIN                                                                                     \
    "endpoint, livemode, account, jsonb_build_object('context', payload -> 'context'), " WAS_FILTERED
#define ORIGIN_KEY      "md5(ROW(" ORIGIN ")::text)"
#define ORIGIN_ACCEPTED SELECTION_HAS(ORIGIN_KEY, "$9")
#define SELECTED        SELECTION_HAS(SELECTION_EVENT_KEY, "$9")

const struct events_wording *events_wording(enum events_action action)
{
    static const struct events_wording wordings[] = {
        [EVENTS_RETRY] = {"retry", "requeued", "be requeued",
                          "is failing or dead-lettered; see --processed and --ignored"},
        [EVENTS_RETRY_IGNORED] =
            {"retry", "requeued", "be requeued",
             "was ignored because it had no handler, or by a filter that it now passes"},
        [EVENTS_REPLAY] = {"replay", "requeued", "be requeued and processed again",
                           "was processed and still has its payload"},
        [EVENTS_RETRY_OR_REPLAY] =
            {"replay", "requeued", "be requeued, even if already processed",
             "failed, or was processed and still has its payload; see --ignored"},
        [EVENTS_SKIP] = {"skip", "skipped", "be skipped and never processed",
                         "is failing or dead-lettered"},
    };

    return &wordings[action];
}

/* Returns which events qualify besides failed ones. A filter that is meant for failures must not
 * discard a pause's backlog, so held events are skipped only by id or by state. */
static const char *extra_kind(const struct events_change *change)
{
    if (change->action == EVENTS_SKIP)
        return change->filter.ids != NULL || change->filter.state != NULL ? "held" : NULL;
    return change->action == EVENTS_RETRY ? NULL : "finished";
}

/* Binds $1 to $8 of QUALIFIES. */
static void bind_change(struct events_params *bound, const struct events_change *change)
{
    static const char *const states[] = {
        [EVENTS_RETRY] = NULL,         [EVENTS_RETRY_IGNORED] = "ignored",
        [EVENTS_REPLAY] = "processed", [EVENTS_RETRY_OR_REPLAY] = "failing resting processed",
        [EVENTS_SKIP] = NULL,
    };
    struct events_filter filter = change->filter;

    if (states[change->action] != NULL)
        filter.state = states[change->action];
    events_bind(bound, &filter);
    db_text(&bound->params, extra_kind(change));
}

static const char origins_sql[] =
    "SELECT " ORIGIN ", " ORIGIN_KEY ", count(*)\n"
    "  FROM webhook_inbox WHERE" QUALIFIES " GROUP BY 1, 2, 3, 4, 5, 6";
enum { ENDPOINT, LIVEMODE, ACCOUNT, CONTEXT, FILTERED, KEY, COUNT };

static bool accepts_origin(const struct conf *conf, const struct db_rows *rows, int row)
{
    const struct conf_endpoint *endpoint =
        conf == NULL ? NULL : conf_endpoint(conf, db_value(rows, row, ENDPOINT));
    struct event event = {
        .account = db_value(rows, row, ACCOUNT),
        .livemode = db_value(rows, row, LIVEMODE) == NULL ? -1 : db_true(rows, row, LIVEMODE),
    };
    struct json_object *thin;
    bool accepted;

    if (endpoint == NULL || endpoint->wrong != NULL)
        return !db_true(rows, row, FILTERED);
    thin = json_tokener_parse(db_value(rows, row, CONTEXT));
    (void)!field_text(thin, "context", EVENT_NAME_MAX, &event.context);
    accepted = event_filter(endpoint, &event) == NULL;
    json_object_put(thin);
    return accepted;
}

/* Writes the keys of the accepted origins as an array, and counts the events of the others. */
static enum status judge_origins(struct db *db, const struct conf *conf,
                                 const struct db_params *params, struct buf *accepted,
                                 int64_t *excluded)
{
    struct db_rows *rows;
    enum status status = db_query(db, origins_sql, params, &rows);

    if (status != ST_OK)
        return status;
    buf_text(accepted, "{");
    for (int row = 0; row < db_rows_count(rows); row++) {
        if (accepts_origin(conf, rows, row))
            buf_format(accepted, "%s%s", accepted->len > 1 ? "," : "", db_value(rows, row, KEY));
        else
            *excluded += db_number(rows, row, COUNT);
    }
    buf_text(accepted, "}");
    db_rows_free(rows);
    return buf_status(accepted, ST_NOMEM);
}

#define SELECT_RECEIPTS                                                                            \
    "SELECT " SELECTION_EVENT_KEY ", event_id FROM webhook_inbox\n"                                \
    " WHERE" QUALIFIES "   AND ($9::text IS NULL OR " ORIGIN_ACCEPTED ")\n"

static const char select_sql[] = SELECT_RECEIPTS;

/* A failed delivery has no receipt, so it has neither a state nor a cause. */
static const char select_with_failures_sql[] =
    SELECT_RECEIPTS " UNION ALL\n"
                    "SELECT " SELECTION_EVENT_KEY ", event_id FROM webhook_open_failures\n"
                    " WHERE " ENDPOINT_CHOSEN " AND $3 IS NULL AND $6 IS NULL\n"
                    "   AND ($4 IS NULL OR event_id = ANY (string_to_array($4, E'\\n')))\n"
                    "   AND " TYPE_CHOSEN "   AND " IN_PERIOD("first_at", "$5");

/* Returns false also for a table that the schema does not have yet. */
static bool has_privilege(struct db *db, const char *table, const char *privilege)
{
    struct db_params params = {0};
    int64_t has;

    db_text(&params, table);
    db_text(&params, privilege);
    return db_count(db, "SELECT has_table_privilege(to_regclass($1), $2)::int", &params, &has) ==
               ST_OK &&
           has != 0;
}

enum status events_select(struct db *db, const struct conf *conf, struct events_change *change)
{
    struct events_params bound = {0};
    struct buf origins;
    enum status status = ST_OK;

    bind_change(&bound, change);
    buf_init(&origins, ORIGINS_MAX);
    change->excluded = 0;
    change->forwards.conf = conf;
    change->with_failures =
        change->action == EVENTS_SKIP && has_privilege(db, "webhook_failures", "UPDATE");
    if (change->action == EVENTS_RETRY_IGNORED)
        status = judge_origins(db, conf, &bound.params, &origins, &change->excluded);
    db_text(&bound.params, origins.data);
    if (status == ST_OK)
        status = selection_load(db, change->with_failures ? select_with_failures_sql : select_sql,
                                &bound.params, change->filter.ids, &change->selection);
    buf_release(&origins);
    return status == ST_OK ? events_forwards_select(db, change) : status;
}

void events_release(struct events_change *change)
{
    selection_release(&change->selection);
    db_rows_free(change->forwards.rows);
    db_rows_free(change->forwards.filtered);
    change->forwards.rows = change->forwards.filtered = NULL;
}

/* Updates the selection $9, and resolves its reviews with the note $10. */
#define CHANGE(assignments)                                                                        \
    "WITH chosen AS (\n"                                                                           \
    "  UPDATE webhook_inbox SET " assignments "\n"                                                 \
    "   WHERE" QUALIFIES "   AND " SELECTED "  RETURNING provider, endpoint, event_id\n"           \
    "), resolved AS (\n"                                                                           \
    "  UPDATE webhook_reviews SET resolved_at = now(), note = $10\n"                               \
    "   WHERE " REVIEWS_CHOSEN ")\n"                                                               \
    "SELECT count(*), array_agg(" SELECTION_EVENT_KEY ") FROM chosen"

/* An error stays until the next attempt ends. */
static const char retry_sql[] =
    CHANGE("attempts = 0, available_at = now(), processed_at = NULL, outcome = NULL,\n"
           "last_error = CASE WHEN NOT " WAS_FILTERED " THEN last_error END");

static const char skip_sql[] = CHANGE(
    "processed_at = now(), outcome = 'ignored', last_error = concat('" CODE_SKIPPED ": ', $10)");

#define FAILURE_SELECTED SELECTION_HAS(SELECTION_EVENT_KEY, "$1")

/* Writes no receipt, so a later delivery of the event is still applied. */
static const char skip_failures_sql[] =
    "WITH resolved AS (\n"
    "  UPDATE webhook_failures SET resolved_at = now()\n"
    "   WHERE (" SELECTION_EVENT_KEY " IN (SELECT " SELECTION_EVENT_KEY
    " FROM webhook_open_failures\n"
    "           WHERE " FAILURE_SELECTED ")) IS TRUE\n"
    "  RETURNING 1\n"
    ")\n"
    "SELECT count(*) + $2 FROM resolved";

/* Adds to *changed. */
static enum status skip_failures(struct db *db, const struct selection *selection, int64_t *changed)
{
    struct db_params params = {0};

    db_text(&params, selection->keys);
    db_int(&params, *changed);
    return db_count(db, skip_failures_sql, &params, changed);
}

enum status events_write(struct db *db, const struct events_change *change, const char *note,
                         int64_t *changed)
{
    bool skips = change->action == EVENTS_SKIP;
    struct events_params bound = {0};
    struct db_rows *rows = NULL;
    enum status status;

    bind_change(&bound, change);
    db_text(&bound.params, events_forwards_receipts(change));
    db_text(&bound.params, skips ? note : "requeued by retry");
    status = db_query(db, skips ? skip_sql : retry_sql, &bound.params, &rows);
    if (status == ST_OK) {
        *changed = db_number(rows, 0, 0);
        status = events_forwards_apply(db, change, db_value(rows, 0, 1), changed);
    }
    db_rows_free(rows);
    if (status == ST_OK && change->with_failures)
        status = skip_failures(db, &change->selection, changed);
    return status;
}

enum status events_apply(struct db *db, const struct events_change *change, struct actor *actor,
                         int64_t *changed)
{
    enum status status =
        audit_begin(db, actor, change->action == EVENTS_SKIP ? CODE_SKIPPED : CODE_REQUEUED);

    if (status != ST_OK)
        return status;
    return audit_end(db, actor, events_write(db, change, actor->note, changed), changed);
}

static const char heartbeats_sql[] =
    "SELECT running FROM webhook_worker_status WHERE queue = 'receipts'";
/* Before schema version 15. */
static const char sessions_sql[] =
    "SELECT count(*) FROM pg_stat_activity\n"
    " WHERE application_name = 'hookonce worker' AND datname = current_database()";

bool events_lack_worker(struct db *db)
{
    bool heartbeats = has_privilege(db, "webhook_worker_status", "SELECT");
    int64_t running;

    return db_count(db, heartbeats ? heartbeats_sql : sessions_sql, NULL, &running) == ST_OK &&
           running == 0;
}

static const char dispatchers_sql[] =
    "SELECT running FROM webhook_worker_status WHERE queue = 'messages'";

bool events_lack_dispatcher(struct db *db)
{
    int64_t running;

    return db_count(db, dispatchers_sql, NULL, &running) == ST_OK && running == 0;
}
