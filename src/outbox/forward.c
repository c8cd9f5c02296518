#include "forward.h"

#include "common/text.h"
#include "conf/route_url.h"
#include "conf/tenant.h"
#include "outbox/forward_request.h"
#include "outbox/review_reasons.h"
#include "sink_queue.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

extern const char forward_messages_sql[], forward_receipt_sql[], forward_newer_sql[],
    forward_newer_by_id_sql[], forward_past_sql[];

enum { UNCONFIRMED_MAX = 3 }; /* each unconfirmed success may have repeated the effect */

/* The columns of forward_messages_sql. forward_receipt_sql has the first five. */
enum { EVENT_ID, EVENT_TYPE, REQUEST, RAW_HEX, PAYLOAD, ENDPOINT, APPLIED, KEY, LIBRARY };

/* Repeats an event's request for a sink, which may be NULL. */
static enum status repeat_for(const struct conf_endpoint *endpoint,
                              const struct stored_event *event, const struct conf_sink *sink,
                              int attempt, struct signed_request *out)
{
    struct resign_target target = {.listed = endpoint->context, .attempt = attempt};
    const char *tenant = tenant_of(endpoint->name);
    enum status status = ST_NOMEM;
    struct buf url, route;

    buf_init_secret(&url, INT32_MAX);
    buf_init_secret(&route, INT32_MAX);
    target.url = sink != NULL ? sink->policy.url : NULL;
    if (target.url != NULL && tenant != NULL) {
        tenant_expand(target.url, tenant, &url);
        target.url = url.data;
    }
    if (target.url != NULL && sink->sign_url == SIGN_URL_SINK &&
        scheme_signs(endpoint->policy.scheme, "{url}"))
        route_url(sink, target.url, &route);
    target.signed_url = route.data;
    if (!buf_failed(&url) && !buf_failed(&route))
        status = resign(&endpoint->policy, event, &target, out);
    buf_wipe(&url);
    buf_wipe(&route);
    return status;
}

/* Builds the request from the receipt in a row. Errors as in forward_request. */
static enum status request_from_row(const struct db_rows *rows, int row,
                                    const struct conf_endpoint *endpoint,
                                    const struct conf_sink *sink, int attempt,
                                    struct signed_request *out)
{
    struct stored_event event = {.id = db_value(rows, row, EVENT_ID),
                                 .type = db_value(rows, row, EVENT_TYPE),
                                 .request = db_value(rows, row, REQUEST),
                                 .payload = db_value(rows, row, PAYLOAD)};
    const char *hex = db_value(rows, row, RAW_HEX);
    size_t len = hex == NULL ? 0 : strlen(hex);
    enum status status = ST_NOMEM;
    unsigned char *raw;

    memset(out, 0, sizeof(*out));
    if (hex == NULL)
        return event.payload == NULL ? ST_REFUSED
                                     : repeat_for(endpoint, &event, sink, attempt, out);
    raw = calloc(len / 2 + 1, 1);
    event.raw = (const char *)raw;
    if (raw != NULL && (len == 0 || decode(ENCODE_HEX, hex, len, raw, len / 2, &event.raw_len)))
        status = repeat_for(endpoint, &event, sink, attempt, out);
    free(raw);
    return status;
}

enum status forward_request(struct db *db, const struct conf_endpoint *endpoint,
                            const char *event_id, const struct conf_sink *sink,
                            struct signed_request *out)
{
    struct db_params params = {0};
    struct db_rows *rows = NULL;
    enum status status;

    memset(out, 0, sizeof(*out));
    db_text(&params, endpoint->policy.scheme->provider);
    db_text(&params, endpoint->name);
    db_text(&params, event_id);
    status = db_query(db, forward_receipt_sql, &params, &rows);
    if (status == ST_OK)
        status = db_rows_count(rows) == 0 ? ST_REFUSED
                                          : request_from_row(rows, 0, endpoint, sink, 1, out);
    db_rows_free(rows);
    return status;
}

/* Returns whether the attempt is a forward in the given state that needs a row of read_forwards. */
static bool needs_row(const struct attempt *a, enum attempt_state state)
{
    if (!a->forward || a->state != state)
        return false;
    if (state == ATTEMPT_CLAIMED)
        return true;
    if (a->message.event_id == NULL || a->result.echo == ECHO_KEY)
        return false;
    return a->sink->once || (!a->result.delivered && (a->sink->latest || a->result.failed_itself));
}

/* Reads a row for each attempt that needs one, in list order. *rows stays NULL if none does. */
static enum status read_forwards(struct db *db, const struct attempt *list,
                                 enum attempt_state state, struct db_rows **rows)
{
    bool lists = false;
    struct db_params params = {0};
    enum status status;
    struct buf ids;

    buf_init(&ids, INT32_MAX);
    for (const struct attempt *a = list; a != NULL; a = a->next) {
        const struct conf_endpoint *e = a->sink->forwarded;

        if (!needs_row(a, state))
            continue;
        buf_format(&ids, "%s%" PRId64, ids.len == 0 ? "" : ",", a->row);
        lists |= e != NULL && e->wrong == NULL && e->policy.scheme->each != NULL;
    }
    db_text(&params, ids.data);
    db_bool(&params, state == ATTEMPT_CLAIMED);
    db_bool(&params, lists);
    status = buf_status(&ids, ST_INTERNAL);
    if (status == ST_OK && ids.len > 0)
        status = sink_queue_query(db, forward_messages_sql, &params, rows);
    buf_release(&ids);
    return status;
}

/* Sets has_newer in the attempts that need a row and whose sink wants only the latest event. */
static enum status find_newer(struct db *db, struct attempt *list, enum attempt_state state,
                              bool has_arrivals)
{
    struct db_params params = {0};
    struct db_rows *rows = NULL;
    enum status status;
    struct buf ids;
    int row = 0;

    buf_init(&ids, INT32_MAX);
    for (const struct attempt *a = list; a != NULL; a = a->next) {
        if (needs_row(a, state) && a->sink->latest)
            buf_format(&ids, "%s%" PRId64, ids.len == 0 ? "" : ",", a->row);
    }
    db_text(&params, ids.data);
    status = buf_status(&ids, ST_INTERNAL);
    if (status == ST_OK && ids.len > 0)
        status = sink_queue_query(db, has_arrivals ? forward_newer_sql : forward_newer_by_id_sql,
                                  &params, &rows);
    for (struct attempt *a = list; status == ST_OK && a != NULL; a = a->next) {
        if (needs_row(a, state) && a->sink->latest)
            a->has_newer = db_true(rows, row++, 0);
    }
    db_rows_free(rows);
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

/* Counts a confirmed forward as delivered. Of a failure, only the application's own is kept. */
static void accept_confirmation(struct attempt *a)
{
    if (!a->result.failed_itself)
        a->result = (struct sink_result){.echo = a->result.echo, .report = a->result.report};
    a->result.delivered = true;
    a->state = ATTEMPT_ENDED;
}

/* Ends a forward that needs no further attempt. Returns false for any other. */
static bool end_if_obsolete(struct attempt *a, const struct db_rows *rows, int row)
{
    if (db_true(rows, row, APPLIED)) {
        a->marked_earlier = a->state == ATTEMPT_CLAIMED;
        accept_confirmation(a);
    } else if (!a->result.delivered && a->has_newer) {
        a->state = ATTEMPT_SKIPPED;
    }
    return a->result.delivered || a->state == ATTEMPT_SKIPPED;
}

static enum status sign_key(struct attempt *a, const struct conf_endpoint *endpoint)
{
    const struct secrets secrets = forward_key_secrets(a->sink, &endpoint->policy);
    const struct digest_part body = {a->request.body.data, a->request.body.len};

    buf_init(&a->key_lines, INT32_MAX);
    return forward_key_sign(a->key, &secrets, false, body, &a->key_lines);
}

static void build(struct attempt *a, const struct conf_endpoint *endpoint,
                  const struct db_rows *rows, int row)
{
    enum status status = request_from_row(rows, row, endpoint, a->sink, a->number, &a->request);

    if (status == ST_REFUSED) {
        fail(a, "the event cannot be forwarded", "it was purged or erased");
        a->result.dead_reason = REVIEW_UNDELIVERED;
        return;
    }
    snprintf(a->key, sizeof(a->key), "%s", db_value(rows, row, KEY));
    if (status == ST_OK)
        status = sign_key(a, endpoint);
    if (status == ST_OK)
        a->event_id = strdup(db_value(rows, row, EVENT_ID));
    if (a->event_id == NULL) {
        fail(a, "cannot build the request", status_text(status == ST_OK ? ST_NOMEM : status));
        return;
    }
    a->message.key = a->key;
    a->message.key_lines = a->key_lines.data;
    a->message.event_id = a->event_id;
    a->message.body = a->request.body.data;
    a->message.len = a->request.body.len;
    a->message.headers = a->request.headers.data;
    a->message.query = a->request.query.data;
}

/* Reads the tenant's secret for each forward, because the secret may have been rotated. */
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

static void copy_library(struct attempt *a, const char *stored)
{
    if (stored == NULL) {
        a->stored = STORED_NOTHING;
    } else if (strcmp(stored, "-") != 0) { /* as in forward_messages_sql */
        a->stored = STORED_LIBRARY;
        snprintf(a->stored_library, sizeof(a->stored_library), "%s", stored);
    }
}

static void prepare(struct attempt *a, const struct db_rows *rows, int row)
{
    const struct conf_endpoint *endpoint = a->sink->forwarded;
    const char *source = db_value(rows, row, ENDPOINT);

    copy_library(a, db_value(rows, row, LIBRARY));
    if (end_if_obsolete(a, rows, row))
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

enum status forward_prepare(struct db *db, struct attempt *list, bool has_arrivals)
{
    struct db_rows *rows = NULL;
    enum status status = find_newer(db, list, ATTEMPT_CLAIMED, has_arrivals);
    int row = 0;

    if (status == ST_OK)
        status = read_forwards(db, list, ATTEMPT_CLAIMED, &rows);
    if (status != ST_OK && status != ST_DB_SCHEMA && status != ST_DB_SQL)
        return status;
    for (struct attempt *a = list; a != NULL; a = a->next) {
        if (!needs_row(a, ATTEMPT_CLAIMED))
            continue;
        if (status == ST_OK)
            prepare(a, rows, row++);
        else /* a lasting error must not stop the other sinks */
            fail(a, "cannot read the event", db_error(db));
    }
    db_rows_free(rows);
    return ST_OK;
}

static void fail_unconfirmed(struct attempt *a)
{
    if (a->result.echo == ECHO_WRONG)
        fail(a, "the application reported success, but Hookonce-Applied has the wrong key",
             "the effect may have happened; it must echo this request's Hookonce-Key unchanged");
    else
        fail(a,
             "the application reported success, but sent no Hookonce-Applied and committed no "
             "hookonce_once",
             "the effect may have happened; look for a rollback, or a route without the library");
    a->result.seen = true;
    a->unconfirmed = true;
}

static enum status check_confirmations(struct db *db, struct attempt *list, bool has_arrivals)
{
    struct db_rows *rows = NULL;
    enum status status = find_newer(db, list, ATTEMPT_ENDED, has_arrivals);
    int row = 0;

    if (status == ST_OK)
        status = read_forwards(db, list, ATTEMPT_ENDED, &rows);
    for (struct attempt *a = list; status == ST_OK && a != NULL; a = a->next) {
        if (a->state == ATTEMPT_ENDED && a->result.echo == ECHO_KEY)
            accept_confirmation(a);
        if (!needs_row(a, ATTEMPT_ENDED))
            continue;
        if (a->sink->once && a->result.delivered && !db_true(rows, row, APPLIED))
            fail_unconfirmed(a);
        end_if_obsolete(a, rows, row++);
    }
    db_rows_free(rows);
    return status;
}

/* The columns of forward_past_sql. */
enum { PAST_STORED, PAST_FAILED_ATTEMPT, PAST_ERROR, PAST_UNCONFIRMED };

static bool needs_past(const struct attempt *a)
{
    return a->forward && a->state == ATTEMPT_ENDED && (!a->result.delivered || a->marked_earlier);
}

/* Returns whether the application itself failed the last attempt that it was sent. An attempt whose
 * dispatcher died has left only a gap in the numbers. An operator's retry restarts them. */
static bool failed_last_time(const struct attempt *a, const struct db_rows *rows, int row)
{
    return db_value(rows, row, PAST_FAILED_ATTEMPT) != NULL &&
           (a->number == 1 || a->number == db_number(rows, row, PAST_FAILED_ATTEMPT) + 1);
}

static void apply_past(struct attempt *a, const struct db_rows *rows, int row)
{
    const char *error = db_value(rows, row, PAST_ERROR);
    bool stored = db_true(rows, row, PAST_STORED);
    /* Before schema version 27, every attempt counts as an unconfirmed success. */
    int64_t unconfirmed = stored ? db_number(rows, row, PAST_UNCONFIRMED) + 1 : a->number;

    a->remembered = stored && !a->result.delivered;
    if (a->marked_earlier && failed_last_time(a, rows, row)) {
        a->result.failed_itself = true;
        snprintf(a->result.error, SINK_ERROR_MAX, "%s", error != NULL ? error : "failed");
    } else if (!a->result.delivered && a->unconfirmed && unconfirmed >= UNCONFIRMED_MAX) {
        a->result.dead_reason = REVIEW_MAY_BE_THERE;
    }
}

/* Evaluates failed forwards, and those that were found marked, by their earlier attempts. */
static enum status check_past(struct db *db, struct attempt *list)
{
    struct db_params params = {0};
    struct db_rows *rows = NULL;
    enum status status;
    struct buf ids;
    int row = 0;

    buf_init(&ids, INT32_MAX);
    for (const struct attempt *a = list; a != NULL; a = a->next) {
        if (needs_past(a))
            buf_format(&ids, "%s%" PRId64, ids.len == 0 ? "" : ",", a->row);
    }
    db_text(&params, ids.data);
    status = buf_status(&ids, ST_INTERNAL);
    if (status == ST_OK && ids.len > 0)
        status = sink_queue_query(db, forward_past_sql, &params, &rows);
    for (struct attempt *a = list; status == ST_OK && a != NULL; a = a->next) {
        if (needs_past(a))
            apply_past(a, rows, row++);
    }
    db_rows_free(rows);
    buf_release(&ids);
    return status;
}

enum status forward_confirm(struct db *db, struct attempt *list, bool has_arrivals)
{
    enum status status = check_confirmations(db, list, has_arrivals);

    return status == ST_OK ? check_past(db, list) : status;
}
