/* hookonce handlers test: shows what an event would do, and rolls back. */
#include "trial.h"

#include "cli/cmd.h"
#include "common/charset.h"
#include "common/jsonscan.h"
#include "common/jsontext.h"
#include "common/text.h"
#include "inbox/event_filter.h"
#include "inbox/handler.h"
#include "inbox/inbox.h"
#include "preview_print.h"

#include <stdio.h>
#include <string.h>

static enum status try_event(struct db *db, const struct receipt *receipt,
                             const struct handler *handler, bool json)
{
    struct preview preview;
    enum status status = preview_delivery(db, receipt, handler, &preview);

    if (status == ST_OK && json) {
        status = preview_print_json(&preview);
    } else if (status == ST_OK) {
        printf("%s %s at endpoint %s: ", receipt->provider, receipt->event->type,
               receipt->endpoint);
        preview_print(&preview);
    }
    preview_release(&preview);
    return status;
}

/* Reads a payload as a delivery's body is read: characters unfit for jsonb are replaced. */
static enum status read_payload(const char *path, struct buf *payload)
{
    const char *fault = NULL;
    struct jsonscan_position error;
    struct buf fixed;
    enum status status = cmd_read(path, payload);

    if (status != ST_OK)
        return status;
    buf_text(payload, ""); /* an empty file has a text, too */
    status = charset_plain(payload);
    buf_init(&fixed, payload->len);
    if (status == ST_OK)
        status = jsontext_check(payload->data, payload->len, &fixed);
    if (status != ST_OK)
        fault = charset_fault(payload->data, payload->len);
    else if (payload->len == 0)
        status = ST_JSON;
    if (fixed.len > 0)
        memcpy(payload->data, fixed.data, payload->len); /* both are equally long */
    buf_release(&fixed);
    error = jsonscan_error(payload->len > 0 ? payload->data : "", payload->len);
    if (fault == NULL && payload->len > 0 && error.line > 0)
        return cmd_fail(ST_JSON, "%s is not valid JSON: line %zu, column %zu", path, error.line,
                        error.column);
    return status == ST_OK ? ST_OK
                           : cmd_fail(status, "%s %s", path,
                                      fault != NULL       ? fault
                                      : payload->len == 0 ? "is empty"
                                                          : "is not valid JSON");
}

/* Counts the members of $1 that do not belong in a request context. */
static const char check_request_sql[] =
    "SELECT count(*) FROM jsonb_each($1::jsonb)\n"
    " WHERE key NOT IN ('headers', 'query') OR jsonb_typeof(value) <> 'object'";

static enum status check_request(struct db *db, const struct receipt *receipt)
{
    struct db_params params = {0};
    int64_t unknown = 0;
    enum status status;

    if (receipt->request == NULL)
        return ST_OK;
    db_text(&params, receipt->request);
    status = db_count(db, check_request_sql, &params, &unknown);
    if (status == ST_DB_SQL || unknown > 0)
        return cmd_fail(ST_USAGE, "--request must be JSON: {\"headers\": {...}, \"query\": {...}}");
    return status;
}

enum status trial(struct db *db, const struct conf_endpoint *endpoint, const char *type,
                  const char *path, const char *request, bool json)
{
    struct event event;
    struct receipt receipt = {.provider = endpoint->policy.scheme->provider,
                              .endpoint = endpoint->name,
                              .event = &event,
                              .request = request};
    struct buf payload;
    enum status status = read_payload(path, &payload);

    if (status == ST_OK)
        status = check_request(db, &receipt);
    if (status == ST_OK) {
        status = event_restore(endpoint->policy.scheme, "hookonce handlers test", type,
                               payload.data, &event);
        if (status == ST_OK)
            status = try_event(db, &receipt, event_handler(endpoint, &event), json);
        else
            (void)cmd_fail(status, "%s is not an event: expected a JSON object or array", path);
        event_release(&event);
    }
    buf_release(&payload);
    return status;
}
