#include "admin/timeline.h"

#include "admin/forwards.h"
#include "admin/receipts.h"
#include "admin/variants.h"
#include "common/text.h"
#include "outbox/message_sql.h"

#include <json-c/json_object.h>
#include <json-c/json_tokener.h>
#include <string.h>

#define BOOKED_BY_IT                                                                               \
    BOOKED_BY("ARRAY(SELECT invoice_id FROM ledger_entries WHERE event_id = i.event_id)")

#define OF_EVENT " WHERE (provider, endpoint, event_id) = (i.provider, i.endpoint, i.event_id)"

enum { SQL_MAX = 16384 };

/* The rows that belong to the receipt i, for timeline_steps.sql. */
extern const char timeline_steps_sql[];
static const char all_messages_sql[] = "WITH all_messages AS NOT MATERIALIZED " MESSAGE_ROWS "\n";
static const char effects_sql[] =
    "bookings AS (SELECT *, " MONEY " AS money\n"
    "               FROM ledger_entries AS l WHERE " BOOKED_BY_IT "),\n"
    "forwards AS (SELECT * FROM hookonce_forwards" OF_EVENT "),\n"
    "messages AS " MESSAGES_OF_RECEIPT("all_messages");
static const char history_sql[] =
    "history AS (SELECT at, attempt, what FROM hookonce_history\n"
    "             WHERE (provider, endpoint, event_id) = (i.provider, i.endpoint, i.event_id))";
static const char no_history_sql[] = "history (at, attempt, what) AS (SELECT now(), 0, '' LIMIT 0)";

/* Null before schema versions 11 and 13. */
static const char has_history_sql[] =
    "SELECT has_table_privilege(to_regclass('hookonce_history'), 'SELECT'),\n"
    "       has_table_privilege(to_regclass('webhook_variants'), 'SELECT')::int";

/* clang-format off */
static const char forwards_sql[] =
    "(SELECT coalesce(json_agg(f ORDER BY sink), '[]')\n"
    "   FROM (SELECT sink, state, attempts, last_error, redacted,\n"
    "                " VIEW_MOMENT("available_at") " AS next_attempt,\n"
    "                " VIEW_MOMENT("finished_at") " AS finished,\n"
    "                " VIEW_MOMENT("applied_at") " AS applied\n"
    "           FROM hookonce_forwards" OF_EVENT ") AS f)";
/* clang-format on */

/* Scripts rely on the type of each member, so livemode ("t"), payload and the times ending in _at
 * stay as PostgreSQL writes them; live, event, received and the like say the same as proper
 * JSON. */
static const struct view_column columns[] = {
    {"provider", "provider", "provider", VIEW_TEXT},
    {"endpoint", "endpoint", "endpoint", VIEW_TEXT},
    {"event_id", "event_id", "event", VIEW_TEXT},
    {"event_type", "event_type", "type", VIEW_TEXT},
    {"e.state", "state", "state", VIEW_TEXT},
    {VIEW_MOMENT("received_at"), "received", "received", VIEW_TIME},
    {"deliveries", "deliveries", "deliveries", VIEW_NUMBER},
    {VIEW_MOMENT("last_delivery_at"), "last_delivery", "last seen", VIEW_TIME},
    {"e.attempts", "attempts", "attempts", VIEW_NUMBER},
    {VIEW_MOMENT("due"), "next_attempt", NULL, VIEW_TIME},
    {"CASE WHEN NOT isfinite(due) AND e.state = 'resting' THEN 'none: dead-lettered'\n"
     "     WHEN e.state = 'paused' THEN 'when the endpoint is resumed'\n"
     "     ELSE " VIEW_MOMENT("due") " END",
     NULL, "next attempt", VIEW_TIME},
    {VIEW_MOMENT("e.processed_at"), "processed", "processed", VIEW_TIME},
    {"received_at", "received_at", NULL, VIEW_TEXT},
    {"last_delivery_at", "last_delivery_at", NULL, VIEW_TEXT},
    {"due", "available_at", NULL, VIEW_TEXT},
    {"e.processed_at", "processed_at", NULL, VIEW_TEXT},
    [TIMELINE_ERROR] = {"e.last_error", "last_error", "last error", VIEW_TEXT},
    {"account", "account", "account", VIEW_TEXT},
    {"livemode", "livemode", NULL, VIEW_TEXT},
    {"livemode::text", "live", "livemode", VIEW_JSON},
    {"octet_length(raw_body)", "raw_bytes", "raw bytes", VIEW_NUMBER},
    [TIMELINE_STEPS] = {NULL, "story", "timeline", VIEW_JSON},
    [TIMELINE_PAYLOAD] = {"jsonb_pretty(payload)", "payload", "payload", VIEW_TEXT},
    [TIMELINE_REQUEST] = {"request", "request", "request", VIEW_JSON},
    [TIMELINE_VARIANTS] = {variants_json_sql, "variants", "variants", VIEW_JSON},
    {"payload", "event", NULL, VIEW_JSON},
    {forwards_sql, "forwards", NULL, VIEW_JSON},
    {0},
};

/* Finds the receipts before their story is told: its scan of the ledger costs so much that, planned
 * together, any way to the receipts seemed good enough. */
static const char from_sql[] =
    "  FROM (SELECT * FROM webhook_inbox\n"
    "         WHERE" RECEIPTS_CHOSEN " OFFSET 0) AS i,\n"
    "       LATERAL (SELECT state, attempts, processed_at, last_error\n"
    "                  FROM hookonce_receipts" OF_EVENT " LIMIT 1) AS e,\n"
    "       LATERAL (SELECT least(CASE WHEN i.processed_at IS NULL AND e.state <> 'paused'\n"
    "                                  THEN i.available_at END,\n"
    "                             min(available_at))\n"
    "                  FROM hookonce_forwards" OF_EVENT ") AS next (due)\n"
    " ORDER BY received_at";

const struct view timeline_view = {
    .columns = columns,
};

enum status timeline_load(struct db *db, const char *event_id, const char *endpoint, bool for_json,
                          struct db_rows **rows)
{
    const struct receipts which = {.event_id = event_id, .endpoint = endpoint};
    struct view_column known[ARRAY_LEN(columns)];
    const struct view receipts = {
        .columns = known,
        .from = from_sql,
        .with = all_messages_sql,
    };
    struct db_params params = {0};
    struct db_rows *has;
    struct buf steps;
    enum status status = db_query(db, has_history_sql, NULL, &has);

    if (status != ST_OK)
        return status;
    memcpy(known, columns, sizeof(columns));
    buf_init(&steps, SQL_MAX);
    buf_format(&steps, "(WITH for_json AS (SELECT %s), %s, %s\n%s)", for_json ? "true" : "false",
               db_true(has, 0, 0) ? history_sql : no_history_sql, effects_sql, timeline_steps_sql);
    known[TIMELINE_STEPS].sql = steps.data;
    if (db_value(has, 0, 1) == NULL)
        known[TIMELINE_REQUEST].sql = "NULL";
    if (db_number(has, 0, 1) == 0)
        known[TIMELINE_VARIANTS].sql = "'[]'";
    db_rows_free(has);
    receipts_bind(&params, &which);
    status = buf_failed(&steps) ? ST_NOMEM : forwards_select(db, &receipts, &params, rows);
    buf_release(&steps);
    return status;
}

static const char reviews_sql[] =
    "SELECT id, reason, extract(epoch FROM now() - created_at)::bigint, resolved_at IS NULL,\n"
    "       coalesce(note, '')\n"
    "  FROM webhook_reviews\n"
    " WHERE event_id = $1 AND ($2::text IS NULL OR " ENDPOINT_UNDER(
        "$2") ")\n"
              " ORDER BY created_at, id\n"
              " LIMIT 100";

enum status timeline_reviews(struct db *db, const char *event_id, const char *endpoint,
                             struct db_rows **rows)
{
    struct db_params params = {0};

    db_text(&params, event_id);
    db_text(&params, endpoint);
    return db_query(db, reviews_sql, &params, rows);
}

extern const char timeline_subjects_sql[];

enum status timeline_subjects(struct db *db, const struct db_rows *receipts, int row,
                              struct db_rows **subjects)
{
    struct db_params params = {0};

    db_text(&params, db_value(receipts, row, TIMELINE_PROVIDER));
    db_text(&params, db_value(receipts, row, TIMELINE_ENDPOINT));
    db_text(&params, db_value(receipts, row, TIMELINE_EVENT));
    return db_query(db, timeline_subjects_sql, &params, subjects);
}

static const char *member(const struct json_object *step, const char *name)
{
    return json_object_get_string(json_object_object_get(step, name));
}

void timeline_steps(const char *text, void (*tell)(void *to, const struct timeline_step *step),
                    void *to)
{
    struct json_object *story = json_tokener_parse(text);
    char time[TEXT_TIME_MAX];

    for (size_t i = 0; story != NULL && i < json_object_array_length(story); i++) {
        const struct json_object *step = json_object_array_get_idx(story, i);

        tell(to, &(struct timeline_step){text_time(member(step, "at"), time),
                                         view_label(member(step, "what")), member(step, "kind")});
    }
    json_object_put(story);
}
