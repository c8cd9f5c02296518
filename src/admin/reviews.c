#include "admin/reviews.h"

#include "admin/receipts.h"

static const struct view_column columns[] = {
    {"id", "id", "id", VIEW_NUMBER},
    {"reason", "reason", "reason", VIEW_WORD},
    {"event_id", "event_id", "event", VIEW_WORD},
    {"endpoint", "endpoint", "endpoint", VIEW_TEXT},
    {"extract(epoch FROM now() - created_at)::bigint", "age_seconds", "age", VIEW_AGE},
    {VIEW_MOMENT("created_at"), "created_at", NULL, VIEW_TIME},
    {"detail::text", "detail", NULL, VIEW_LINE},
    {"coalesce((detail ->> 'error') || ': ' || (detail ->> 'advice'), detail::text)", NULL,
     "detail", VIEW_LINE},
    {"note", "note", NULL, VIEW_TEXT},
    {0},
};

#define OPEN_MATCHING                                                                              \
    "  FROM webhook_reviews\n"                                                                     \
    " WHERE resolved_at IS NULL AND " ENDPOINT_CHOSEN "\n"                                         \
    "   AND ($2::text IS NULL OR reason = $2)\n"

static const char open_page_sql[] = OPEN_MATCHING " ORDER BY created_at, id LIMIT $3 OFFSET $4";

static const struct view open_view = {
    .columns = columns, .from = open_page_sql, .none = "no open reviews"};

/* A detail's advice is for the command line. */
static const struct view_column brief_columns[] = {
    {"id", "id", NULL, VIEW_NUMBER},
    {"event_id", "event_id", "event", VIEW_WORD},
    {"CASE WHEN jsonb_typeof(detail) = 'object'\n"
     "     THEN (SELECT string_agg(key || ': ' || value, ' · ')\n"
     "             FROM jsonb_each_text(detail - 'advice'))\n"
     "     ELSE detail::text END",
     "summary", "detail", VIEW_LINE},
    {"extract(epoch FROM now() - created_at)::bigint", "age_seconds", "age", VIEW_AGE},
    {0},
};

const struct view reviews_brief_view = {
    .columns = brief_columns, .from = open_page_sql, .none = "no open reviews"};

static const struct view_column group_columns[] = {
    [REVIEW_GROUP_ENDPOINT] = {"endpoint", "endpoint", NULL, VIEW_WORD},
    [REVIEW_GROUP_REASON] = {"reason", "reason", NULL, VIEW_WORD},
    [REVIEW_GROUP_COUNT] = {"count(*)", "count", NULL, VIEW_NUMBER},
    {0},
};

static const struct view groups_view = {
    .columns = group_columns,
    .from = OPEN_MATCHING " GROUP BY 1, 2 ORDER BY min(created_at), 1, 2 LIMIT $3 OFFSET $4",
};

static const struct view_column resolved_columns[] = {
    {"id", "id", "id", VIEW_NUMBER},
    {"reason", "reason", "reason", VIEW_WORD},
    {"event_id", "event_id", "event", VIEW_WORD},
    {"endpoint", "endpoint", "endpoint", VIEW_TEXT},
    {"extract(epoch FROM now() - resolved_at)::bigint", "resolved_seconds", "resolved", VIEW_AGE},
    {VIEW_MOMENT("created_at"), "created_at", NULL, VIEW_TIME},
    {VIEW_MOMENT("resolved_at"), "resolved_at", NULL, VIEW_TIME},
    {"detail::text", "detail", NULL, VIEW_LINE},
    {"note", "note", "note", VIEW_TEXT},
    {0},
};

static const struct view resolved_view = {
    .columns = resolved_columns,
    .from = "  FROM webhook_reviews\n"
            " WHERE resolved_at IS NOT NULL AND " ENDPOINT_CHOSEN "\n"
            "   AND ($2::text IS NULL OR reason = $2)\n"
            " ORDER BY resolved_at DESC, id DESC\n"
            " LIMIT $3 OFFSET $4",
    .none = "no resolved reviews",
};

const struct view *reviews_view(bool resolved)
{
    return resolved ? &resolved_view : &open_view;
}

static enum status select_page(struct db *db, const struct view *view,
                               const struct review_filter *filter, struct db_rows **rows)
{
    struct db_params params = {0};

    db_text(&params, filter->endpoint);
    db_text(&params, filter->reason);
    db_int(&params, filter->limit);
    db_int(&params, filter->offset);
    return view_select(db, view, &params, rows);
}

enum status reviews_list(struct db *db, const struct review_filter *filter, struct db_rows **rows)
{
    return select_page(db, reviews_view(filter->resolved), filter, rows);
}

enum status reviews_list_brief(struct db *db, const struct review_filter *filter,
                               struct db_rows **rows)
{
    return select_page(db, &reviews_brief_view, filter, rows);
}

enum status reviews_groups(struct db *db, const struct review_filter *filter, struct db_rows **rows)
{
    return select_page(db, &groups_view, filter, rows);
}

#define IS_PAUSE "(provider = 'sink' AND reason = 'sink_paused')"

/* Resolves the open review $1 with the note $2. Also tells whether it is a sink's pause. */
static const char resolve_sql[] =
    "WITH resolved AS (\n"
    "  UPDATE webhook_reviews SET resolved_at = now(), note = $2\n"
    "   WHERE id = $1 AND resolved_at IS NULL AND NOT " IS_PAUSE "\n"
    "  RETURNING 1\n"
    ")\n"
    "SELECT count(*), EXISTS (SELECT FROM webhook_reviews\n"
    "                          WHERE id = $1 AND resolved_at IS NULL AND " IS_PAUSE ")\n"
    "  FROM resolved";

enum status reviews_resolve(struct db *db, int64_t id, struct actor *actor,
                            enum review_result *result)
{
    struct db_params params = {0};
    struct db_rows *rows;
    int64_t changed = 0;
    enum status status = audit_begin(db, actor, "");

    if (status != ST_OK)
        return status;
    db_int(&params, id);
    db_text(&params, actor->note);
    status = db_query(db, resolve_sql, &params, &rows);
    if (status == ST_OK) {
        changed = db_number(rows, 0, 0);
        *result = changed > 0           ? REVIEW_RESOLVED
                  : db_true(rows, 0, 1) ? REVIEW_IS_PAUSE
                                        : REVIEW_NOT_OPEN;
    }
    db_rows_free(rows);
    return audit_end(db, actor, status, &changed);
}
