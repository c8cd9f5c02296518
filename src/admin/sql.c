#include "admin/sql.h"

#include "admin/backlog.sql.h"
#include "admin/erase.sql.h"
#include "admin/event_state.sql.h"
#include "admin/events.sql.h"
#include "admin/events_change.sql.h"
#include "admin/message_state.sql.h"
#include "admin/messages.sql.h"
#include "admin/pause.sql.h"
#include "admin/purge.sql.h"
#include "admin/reviews.sql.h"
#include "admin/search.sql.h"
#include "admin/search_index.sql.h"
#include "admin/sql_parts.sql.h"
#include "admin/timeline.sql.h"
#include "admin/variants.sql.h"

#include <stdlib.h>
#include <string.h>

/* The parts that a statement can refer to. To add one, name it in a .sql file and list it here. */
#define PARTS(X)                                                                                   \
    /* sql_parts.sql */                                                                            \
    X(iso_time_format)                                                                             \
    X(planner_settings)                                                                            \
    X(event_key)                                                                                   \
    X(key_fingerprint)                                                                             \
    X(stored_endpoints)                                                                            \
    X(open_failures)                                                                               \
    X(receipt_state)                                                                               \
    X(receipt_failed)                                                                              \
    X(receipt_held)                                                                                \
    X(receipt_redacted)                                                                            \
    X(receipt_filtered)                                                                            \
    X(forwards_finished)                                                                           \
    X(failure_reviews_of_chosen)                                                                   \
    X(variant_in_review)                                                                           \
    X(variant_undecided)                                                                           \
    X(variant_pending)                                                                             \
    X(variant_state)                                                                               \
    X(ledger_amount)                                                                               \
    X(booked_by_receipt)                                                                           \
    X(shown_request)                                                                               \
    X(error_message)                                                                               \
    X(error_unquoted)                                                                              \
    X(error_undated)                                                                               \
    X(error_pattern)                                                                               \
    X(receipt_needs_object)                                                                        \
    X(receipt_error_source)                                                                        \
    X(receipt_cause)                                                                               \
    X(receipt_broad_cause)                                                                         \
    X(message_error_source)                                                                        \
    X(message_cause)                                                                               \
    X(message_broad_cause)                                                                         \
    X(under_endpoint)                                                                              \
    X(endpoint_filter)                                                                             \
    X(type_filter)                                                                                 \
    X(period_filter)                                                                               \
    X(receipt_cause_filter)                                                                        \
    X(message_cause_filter)                                                                        \
    X(event_scope)                                                                                 \
    X(finished_filter)                                                                             \
    X(event_filter)                                                                                \
    /* backlog.sql */                                                                              \
    X(backlog_messages)                                                                            \
    X(backlog_failures)                                                                            \
    X(backlog_routed)                                                                              \
    X(backlog_sinks)                                                                               \
    X(backlog_forwards)                                                                            \
    X(backlog_events)                                                                              \
    X(backlog_blocks_real)                                                                         \
    /* erase.sql */                                                                                \
    X(erase_delimited)                                                                             \
    X(erase_anywhere)                                                                              \
    X(erase_redacted)                                                                              \
    X(erase_failure_open)                                                                          \
    /* event_state.sql */                                                                          \
    X(states_worst_first)                                                                          \
    X(receipt_columns)                                                                             \
    X(event_of_receipt)                                                                            \
    X(forward_delayed)                                                                             \
    X(event_hold)                                                                                  \
    X(unfinished_work)                                                                             \
    X(unsent_forwards)                                                                             \
    X(event_hash)                                                                                  \
    /* events.sql */                                                                               \
    X(events_matching)                                                                             \
    /* events_change.sql */                                                                        \
    X(receipt_qualifies)                                                                           \
    X(receipt_origin)                                                                              \
    X(receipt_confirmed)                                                                           \
    X(events_select)                                                                               \
    /* pause.sql */                                                                                \
    X(pause_writers)                                                                               \
    X(pause_backlog)                                                                               \
    /* purge.sql */                                                                                \
    X(purge_untaken_messages)                                                                      \
    /* reviews.sql */                                                                              \
    X(review_filter)                                                                               \
    /* search.sql */                                                                               \
    X(search_content)                                                                              \
    X(search_plain)                                                                                \
    X(search_letters)                                                                              \
    X(search_terms)                                                                                \
    X(search_term_hash)                                                                            \
    X(search_word_hashes)                                                                          \
    X(search_row_lacks_terms)                                                                      \
    X(search_hits)                                                                                 \
    /* search_index.sql */                                                                         \
    X(search_index_weight)                                                                         \
    X(search_index_periods)                                                                        \
    /* timeline.sql */                                                                             \
    X(timeline_messages)                                                                           \
    /* message_state.sql */                                                                        \
    X(message_key)                                                                                 \
    X(message_redacted)                                                                            \
    X(finished_state)                                                                              \
    X(unqueued_state)                                                                              \
    X(delivery_hold)                                                                               \
    X(attempted_deliveries)                                                                        \
    X(message_rows)                                                                                \
    X(messages_with_state)                                                                         \
    /* messages.sql */                                                                             \
    X(message_hold)                                                                                \
    X(message_superseded)                                                                          \
    X(messages_filter)                                                                             \
    /* variants.sql */                                                                             \
    X(variant_differences)                                                                         \
    X(variant_review_settled)

#define ROW(name) {#name, name##_sql},
static const struct sql_part shared_parts[] = {PARTS(ROW){0}};

static const char *find_part(const struct sql_part *parts, const char *name, size_t len)
{
    for (; parts != NULL && parts->name != NULL; parts++) {
        if (strncmp(parts->name, name, len) == 0 && parts->name[len] == '\0')
            return parts->sql;
    }
    return NULL;
}

/* NOLINTNEXTLINE(misc-no-recursion): parts are constants, and nest a few levels deep */
void sql_expand(struct buf *out, const char *sql, const struct sql_part *extra)
{
    for (const char *colon; (colon = strchr(sql, ':')) != NULL;) {
        const char *name = colon + strspn(colon, ":");
        size_t len = strspn(name, "abcdefghijklmnopqrstuvwxyz_");
        const char *part = find_part(extra, name, len);
        bool is_cast = name - colon > 1;

        if (part == NULL)
            part = find_part(shared_parts, name, len);
        if (part == NULL || is_cast) {
            buf_add(out, sql, (size_t)(name + len - sql));
        } else {
            buf_add(out, sql, (size_t)(colon - sql));
            sql_expand(out, part, extra);
        }
        sql = name + len;
    }
    buf_text(out, sql);
}

const char *sql_expand_constant(const char *sql)
{
    struct expansion {
        const char *source;
        struct buf text;
        struct expansion *next;
    };
    static struct expansion *cache;
    struct expansion *entry;

    for (entry = cache; entry != NULL; entry = entry->next) {
        if (entry->source == sql)
            return entry->text.data;
    }
    entry = malloc(sizeof(*entry));
    if (entry == NULL)
        return NULL;
    *entry = (struct expansion){.source = sql, .next = cache};
    buf_init(&entry->text, SQL_TEXT_MAX);
    sql_expand(&entry->text, sql, NULL);
    if (buf_failed(&entry->text)) {
        buf_release(&entry->text);
        free(entry);
        return NULL;
    }
    cache = entry;
    return entry->text.data;
}

enum status sql_query(struct db *db, const char *sql, const struct db_params *params,
                      struct db_rows **rows)
{
    struct buf text;
    enum status status;

    *rows = NULL;
    buf_init(&text, SQL_TEXT_MAX);
    sql_expand(&text, sql, NULL);
    status = buf_failed(&text) ? ST_NOMEM : db_query(db, text.data, params, rows);
    buf_release(&text);
    return status;
}

enum status sql_count(struct db *db, const char *sql, const struct db_params *params,
                      int64_t *count)
{
    struct buf text;
    enum status status;

    buf_init(&text, SQL_TEXT_MAX);
    sql_expand(&text, sql, NULL);
    status = buf_failed(&text) ? ST_NOMEM : db_count(db, text.data, params, count);
    buf_release(&text);
    return status;
}

enum status sql_execute(struct db *db, const char *sql, const struct db_params *params)
{
    struct db_rows *rows;
    enum status status = sql_query(db, sql, params, &rows);

    db_rows_free(rows);
    return status;
}
