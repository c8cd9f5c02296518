/* Fetches the objects that Stripe's thin events only name, where a handler asked for the object. */
#include "reconcile/reconcile.h"

#include "common/audience.h"
#include "common/clock.h"
#include "common/jsontext.h"
#include "common/stop.h"
#include "inbox/apply.h"
#include "worker/worker.h"

#include <stdio.h>
#include <string.h>

enum { DB_MS = 30000 };

/* Finds thin events that were parked for want of the object: $1 provider, $2 endpoint, $3 why. */
static const char wanting_sql[] =
    "SELECT event_id, event_type, payload #>> '{related_object,url}', payload ->> 'context'\n"
    "  FROM webhook_inbox\n"
    " WHERE provider = $1 AND endpoint = $2 AND processed_at IS NULL\n"
    "   AND available_at = 'infinity' AND last_error = 'parked: ' || $3\n"
    "   AND payload #>> '{related_object,url}' LIKE '/%'\n"
    " ORDER BY received_at";

/* Puts the object where other events have it, and gives the receipt back to the workers: $1 to $3
 * key, $4 the object. */
static const char fetched_sql[] =
    "WITH given AS (\n"
    "  UPDATE webhook_inbox\n"
    "     SET payload = payload || jsonb_build_object('data',\n"
    "           CASE WHEN jsonb_typeof(payload -> 'data') = 'object' THEN payload -> 'data'\n"
    "                ELSE '{}' END || jsonb_build_object('object', $4)),\n"
    "         attempts = 0, available_at = now()\n"
    "   WHERE provider = $1 AND endpoint = $2 AND event_id = $3 AND processed_at IS NULL\n"
    "  RETURNING provider, endpoint, event_id\n"
    ")\n"
    "UPDATE webhook_reviews AS r SET resolved_at = now(), note = 'its object was fetched'\n"
    "  FROM given AS g\n"
    " WHERE (r.provider, r.endpoint, r.event_id) = (g.provider, g.endpoint, g.event_id)\n"
    "   AND r.reason = 'parked' AND r.resolved_at IS NULL";

/* Keeps why an object could not be stored. With the rights of an older db/roles.sql the role may
 * not write a payload. */
static enum status not_stored(struct reconcile *r, enum status status)
{
    const char *error = db_error(r->db);

    if (strncmp(error, "42501 ", 6) != 0)
        return reconcile_fail(r, status, "%s", error);
    return reconcile_fail(
        r, status,
        ADVICE("the role lacks the privilege to update the event's payload: run "
               "db/roles.sql again, as the tables' owner (psql -v role=ROLE -f roles.sql): "
               "%s",
               "the role lacks the privilege to update the event's payload: %s"),
        error);
}

static enum status store_object(struct reconcile *r, const char *event_id, const struct buf *body)
{
    struct db_params params = {0};
    struct db_rows *rows = NULL;
    struct buf fixed;
    enum status status;

    buf_init(&fixed, body->len + 1);
    status = jsontext_check(body->data == NULL ? "" : body->data, body->len, &fixed);
    if (status != ST_OK) {
        buf_release(&fixed);
        return reconcile_fail(r, ST_REFUSED, "the provider's response is not JSON");
    }
    db_text(&params, r->endpoint->policy.scheme->provider);
    db_text(&params, r->endpoint->name);
    db_text(&params, event_id);
    if (fixed.len > 0)
        db_json(&params, fixed.data, fixed.len);
    else
        db_json(&params, body->data, body->len);
    db_until(r->db, clock_ms() + DB_MS);
    status = db_ready(r->db);
    if (status == ST_OK)
        status = db_query(r->db, fetched_sql, &params, &rows);
    db_rows_free(rows);
    buf_release(&fixed);
    return status == ST_OK ? ST_OK : not_stored(r, status);
}

/* Fetches one object. Returns ST_OK unless the rest would fail in the same way. */
static enum status fetch_object(struct reconcile *r, const struct db_rows *rows, int i)
{
    const char *id = db_value(rows, i, 0), *path = db_value(rows, i, 2);
    const char *context = db_value(rows, i, 3);
    struct web_response answer = {.code = 0};
    struct buf url, headers;
    enum status status;

    buf_init(&url, 4096);
    buf_init(&headers, 4096);
    buf_format(&url, "%s%s", r->api, path);
    buf_text(&headers, reconcile_version(path));
    if (context != NULL && strpbrk(context, "\r\n") == NULL)
        buf_format(&headers, "Stripe-Context: %s\n", context);
    status = buf_failed(&url) || buf_failed(&headers)
                 ? ST_NOMEM
                 : reconcile_ask(r, url.data, headers.data, false, &answer);
    if (status == ST_OK)
        status = store_object(r, id, &answer.body);
    r->done += status == ST_OK;
    r->failed += status != ST_OK;
    r->report(r->to, id, db_value(rows, i, 1), status == ST_OK ? "fetched" : r->error);
    if (status == ST_REFUSED && !reconcile_refused(&answer))
        status = ST_OK;
    buf_release(&answer.body);
    buf_release(&headers);
    buf_release(&url);
    return status;
}

enum status reconcile_objects(struct reconcile *r)
{
    struct db_params params = {0};
    struct db_rows *rows = NULL;
    struct worker worker;
    struct queue queue;
    enum status status;

    db_text(&params, r->endpoint->policy.scheme->provider);
    db_text(&params, r->endpoint->name);
    db_text(&params, APPLY_WANTS_OBJECT);
    db_until(r->db, clock_ms() + DB_MS);
    status = db_ready(r->db);
    if (status == ST_OK)
        status = db_query(r->db, wanting_sql, &params, &rows);
    if (status != ST_OK)
        return reconcile_fail(r, status, "%s", db_error(r->db));
    for (int i = 0; status == ST_OK && i < db_rows_count(rows) && !stop_requested(); i++)
        status = fetch_object(r, rows, i);
    if (status == ST_OK && db_rows_count(rows) > 0) {
        queue = worker_queue(&worker, &claim_policy_default, r->db);
        status = queue_run(&queue);
        if (status != ST_OK)
            status = reconcile_fail(r, status, "%s", db_error(r->db));
    }
    db_rows_free(rows);
    return status;
}
