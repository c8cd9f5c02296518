#include "forward.h"

#include "common/text.h"
#include "conf/tenant.h"
#include "outbox/forward_request.h"
#include "sink_queue.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

/* A row for each id of $1, in their order. $2: read the receipts; $3: some are elements of lists;
 * $4: look for newer forwards. */
/* clang-format off */
static const char forwards_sql[] =
    "SELECT " FORWARD_REQUEST_COLUMNS("$3") ",\n"
    "       o.source_endpoint, (SELECT true FROM hookonce_applied WHERE message = o.id),\n"
    "       (SELECT true FROM outbox\n"
    "         WHERE $4 AND published_at IS NULL AND aggregate_type = o.aggregate_type\n"
    "           AND aggregate_id = o.aggregate_id AND id + 0 > o.id LIMIT 1)\n"
    "  FROM unnest(string_to_array($1, ',')::bigint[]) WITH ORDINALITY AS given (id, n)\n"
    "  LEFT JOIN LATERAL (SELECT * FROM outbox WHERE id = given.id OFFSET 0) AS o ON true\n"
    "  LEFT JOIN LATERAL (SELECT * FROM webhook_inbox\n"
    "                      WHERE $2 AND provider = source_provider AND endpoint = source_endpoint\n"
    "                        AND event_id = source_event_id OFFSET 0) AS w ON true\n"
    " ORDER BY n";
/* clang-format on */

enum { EVENT_ID, ENDPOINT = FORWARD_REQUEST_WIDTH, APPLIED, NEWER };

static bool concerns(const struct attempt *a, enum attempt_state state)
{
    if (!a->forward || a->state != state)
        return false;
    return state == ATTEMPT_CLAIMED ||
           (a->message.event_id != NULL && (a->sink->once || a->sink->latest));
}

/* *rows stays NULL if no attempt is concerned. */
static enum status read_forwards(struct db *db, const struct attempt *list,
                                 enum attempt_state state, struct db_rows **rows)
{
    bool lists = false, latest = false;
    struct db_params params = {0};
    enum status status;
    struct buf ids;

    buf_init(&ids, INT32_MAX);
    for (const struct attempt *a = list; a != NULL; a = a->next) {
        const struct conf_endpoint *e = a->sink->forwarded;

        if (!concerns(a, state))
            continue;
        buf_format(&ids, "%s%" PRId64, ids.len == 0 ? "" : ",", a->row);
        lists |= e != NULL && e->wrong == NULL && e->policy.scheme->each != NULL;
        latest |= a->sink->latest;
    }
    db_text(&params, ids.data);
    db_bool(&params, state == ATTEMPT_CLAIMED);
    db_bool(&params, lists);
    db_bool(&params, latest);
    status = buf_status(&ids, ST_INTERNAL);
    if (status == ST_OK && ids.len > 0)
        status = sink_queue_query(db, forwards_sql, &params, rows);
    buf_release(&ids);
    return status;
}

static void fail(struct attempt *a, const char *what, const char *cause)
{
    char error[2 * SINK_ERROR_MAX];

    snprintf(error, sizeof(error), "%s: %s", what, cause);
    text_clean(a->result.error, sizeof(a->result.error), error, sizeof(a->result.error), 0);
    a->result.delivered = false;
    a->state = ATTEMPT_ENDED;
}

/* Ends a forward that needs no further attempt. Returns false for any other. */
static bool settle(struct attempt *a, const struct db_rows *rows, int row)
{
    if (db_true(rows, row, APPLIED)) {
        a->result = (struct sink_result){.delivered = true};
        a->state = ATTEMPT_ENDED;
    } else if (!a->result.delivered && a->sink->latest && db_true(rows, row, NEWER)) {
        a->state = ATTEMPT_SKIPPED;
    }
    return a->result.delivered || a->state == ATTEMPT_SKIPPED;
}

static void build(struct attempt *a, const struct conf_endpoint *endpoint,
                  const struct db_rows *rows, int row)
{
    enum status status =
        forward_request_from(rows, row, endpoint, a->sink->policy.url, &a->request);

    if (status == ST_REFUSED) {
        fail(a, "the event cannot be forwarded", "it was purged or erased");
        a->result.dead_reason = "message_undelivered";
        return;
    }
    if (status == ST_OK)
        a->event_id = strdup(db_value(rows, row, EVENT_ID));
    if (a->event_id == NULL) {
        fail(a, "cannot build the request", status_text(status == ST_OK ? ST_NOMEM : status));
        return;
    }
    a->message.event_id = a->event_id;
    a->message.body = a->request.body.data;
    a->message.len = a->request.body.len;
    a->message.headers = a->request.headers.data;
    a->message.query = a->request.query.data;
}

/* Signs with the secret that the tenant has now. */
static void build_for_tenant(struct attempt *a, const char *name, const struct db_rows *rows,
                             int row)
{
    struct tenant *tenant;
    enum status status = tenant_open(a->sink->forwarded, name, &tenant);

    snprintf(a->tenant, sizeof(a->tenant), "%s", name);
    a->message.tenant = a->tenant;
    if (status == ST_PATH)
        fail(a, "the event's tenant was removed", "restore its secret file, or skip the event");
    else if (status != ST_OK || tenant->endpoint.wrong != NULL)
        fail(a, "cannot sign the forward",
             status != ST_OK ? status_text(status) : tenant->endpoint.wrong);
    else
        build(a, &tenant->endpoint, rows, row);
    tenant_free(tenant);
}

static void prepare(struct attempt *a, const struct db_rows *rows, int row)
{
    const struct conf_endpoint *endpoint = a->sink->forwarded;
    const char *source = db_value(rows, row, ENDPOINT);

    if (settle(a, rows, row))
        return;
    if (endpoint == NULL || source == NULL || !tenant_same_section(source, endpoint->name) ||
        (endpoint->wrong == NULL && endpoint->has_tenants != (tenant_of(source) != NULL)))
        fail(a, "the event's endpoint does not forward to this sink",
             "add the forward key and restart the dispatcher, or skip the event");
    else if (endpoint->wrong != NULL)
        fail(a, "cannot sign the forward", endpoint->wrong);
    else if (endpoint->has_tenants)
        build_for_tenant(a, tenant_of(source), rows, row);
    else
        build(a, endpoint, rows, row);
}

enum status forward_prepare(struct db *db, struct attempt *list)
{
    struct db_rows *rows = NULL;
    enum status status = read_forwards(db, list, ATTEMPT_CLAIMED, &rows);
    int row = 0;

    if (status != ST_OK && status != ST_DB_SCHEMA && status != ST_DB_SQL)
        return status;
    for (struct attempt *a = list; a != NULL; a = a->next) {
        if (!concerns(a, ATTEMPT_CLAIMED))
            continue;
        if (status == ST_OK)
            prepare(a, rows, row++);
        else /* a lasting error must not stop the other sinks */
            fail(a, "cannot read the event", db_error(db));
    }
    db_rows_free(rows);
    return ST_OK;
}

enum status forward_confirm(struct db *db, struct attempt *list)
{
    struct db_rows *rows = NULL;
    enum status status = read_forwards(db, list, ATTEMPT_ENDED, &rows);
    int row = 0;

    for (struct attempt *a = list; status == ST_OK && a != NULL; a = a->next) {
        if (!concerns(a, ATTEMPT_ENDED))
            continue;
        if (a->sink->once && a->result.delivered) {
            fail(a, "the application reported success but committed no hookonce_once",
                 "look for a rollback, or an event type for which it is not called");
            a->result.seen = true;
        }
        settle(a, rows, row++);
    }
    db_rows_free(rows);
    return status;
}
