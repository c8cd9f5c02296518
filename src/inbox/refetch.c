#include "inbox/refetch.h"

#include "inbox/forward_rules.h"
#include "inbox/statement.h"
#include "postgres/wake.h"

#include <limits.h>

extern const char refetch_lock_sql[], refetch_replace_sql[], refetch_forward_sql[],
    refetch_same_sql[];

static void bind_endpoint(struct db_params *params, const struct conf_endpoint *endpoint)
{
    db_text(params, endpoint->policy.scheme->provider);
    db_text(params, endpoint->name);
}

/* Runs the receive statement in the open transaction, and leaves the event to a worker. */
static enum status receive(struct db *db, const struct conf_endpoint *endpoint,
                           const struct event *fetched, const char *request)
{
    struct receive_item item = {.receipt = {.provider = endpoint->policy.scheme->provider,
                                            .endpoint = endpoint->name,
                                            .event = fetched,
                                            .request = request},
                                .action = ACTION_QUEUE};
    struct db_rows *rows = NULL;
    enum status status = item_prepare(&item);

    if (status == ST_OK)
        status = db_query(db, item.sql, &item.params, &rows);
    db_rows_free(rows);
    return status;
}

static enum status replace(struct db *db, const struct conf_endpoint *endpoint,
                           const char *parked_id, const struct event *fetched, bool *stored)
{
    struct db_params params = {0};
    struct db_rows *request = NULL;
    enum status status;
    int64_t locks;

    bind_endpoint(&params, endpoint);
    status = db_count(db, refetch_lock_sql, &params, &locks);
    db_text(&params, parked_id);
    db_text(&params, fetched->id);
    db_text(&params, fetched->type);
    if (status == ST_OK)
        status = db_query(db, refetch_replace_sql, &params, &request);
    *stored = status == ST_OK && db_rows_count(request) > 0;
    if (*stored)
        status = receive(db, endpoint, fetched, db_value(request, 0, 0));
    db_rows_free(request);
    return status;
}

static enum status forward(struct db *db, const struct conf_endpoint *endpoint,
                           const char *parked_id, const char *fetched_id)
{
    struct db_params params = {0};
    enum status status;
    struct buf rules;
    int64_t count;

    buf_init(&rules, INT_MAX);
    forward_rules(endpoint, NULL, &rules);
    bind_endpoint(&params, endpoint);
    db_text(&params, parked_id);
    db_text(&params, fetched_id);
    db_json(&params, rules.data, rules.len);
    status = buf_failed(&rules) ? ST_NOMEM : db_count(db, refetch_forward_sql, &params, &count);
    buf_release(&rules);
    return status;
}

enum status refetch_store(struct db *db, const struct db_limits *limits,
                          const struct conf_endpoint *endpoint, const char *parked_id,
                          const struct event *fetched)
{
    enum status status = db_begin(db, limits);
    bool stored = false;

    if (status == ST_OK)
        status = replace(db, endpoint, parked_id, fetched, &stored);
    if (status == ST_OK && stored && endpoint->forwards.count > 0)
        status = forward(db, endpoint, parked_id, fetched->id);
    status = db_end(db, status);
    if (status == ST_OK && stored)
        wake_send(db, WAKE_ALL);
    return status;
}

enum status refetch_find(struct db *db, const struct delivery *d, struct db_rows **rows)
{
    static const struct db_limits until_deadline = {.by_index = true};
    struct db_params params = {0};

    bind_endpoint(&params, d->endpoint);
    db_text(&params, d->event.id);
    db_json(&params, d->event.text, d->event.len);
    return db_transaction(db, &until_deadline, refetch_same_sql, &params, rows);
}
