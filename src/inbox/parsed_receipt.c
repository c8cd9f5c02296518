#include "inbox/parsed_receipt.h"

#include "inbox/event_filter.h"
#include "inbox/parsed_receipt.sql.h"
#include "provider/event_list.h"

#define MEMBER "parsed_ids"

static void add_ids(struct jsonbuild events, const struct event *event)
{
    const struct jsonbuild ids = jsonbuild_array(events, NULL);

    jsonbuild_text(ids, NULL, event->id);
    if (event->older_id != NULL)
        jsonbuild_text(ids, NULL, event->older_id);
}

static enum status add_element(struct jsonbuild events, struct event_list at)
{
    SCOPED(event) element = {0};

    TRY(event_list_next(&at, &element));
    add_ids(events, &element);
    return ST_OK;
}

static enum status add_ends_of_list(struct request *r)
{
    const struct jsonbuild events = jsonbuild_array(request_open_context(r), MEMBER);
    struct event_list first, last;

    event_list_begin(r->verified, &r->event, &first);
    last = first;
    for (struct event_list at = first; at.next != NULL; event_list_skip(&at))
        last = at;
    TRY(add_element(events, first));
    return add_element(events, last);
}

/* Returns whether an event's older id identifies it without a comparison of the payloads. An id
 * that recipients share does not, and redelivery.sql compares those. */
static bool older_id_suffices(const struct request *r)
{
    const struct scheme *scheme = r->endpoint->policy.scheme;

    return r->event.older_id != NULL && !event_recurs(r->endpoint, &r->event) &&
           (scheme->recipient == NULL || scheme->former != NULL);
}

enum status parsed_receipt_describe(struct request *r)
{
    if (r->event.as_data.len == 0 && !r->event.is_unsplit)
        return ST_OK;
    if (r->endpoint->policy.scheme->each != NULL)
        TRY(add_ends_of_list(r));
    else if (older_id_suffices(r))
        add_ids(jsonbuild_array(request_open_context(r), MEMBER), &r->event);
    return buf_status(&r->context, ST_NOMEM);
}

enum status parsed_receipt_find(struct db *db, struct request *r)
{
    static const struct db_limits until_deadline = {.by_index = true};
    SCOPED(db_rows) *rows = NULL;

    if (r->event.unreadable == NULL || !request_has_in_context(r, MEMBER))
        return ST_OK;
    TRY(db_transaction(db, &until_deadline,
                       SQL(parsed_receipt, .provider = TEXT(r->endpoint->policy.scheme->provider),
                           .endpoint = TEXT(r->endpoint->name), .context = JSON(r->context.data),
                           .key = TEXT(request_key(r, 0, &r->event))),
                       &rows));
    return request_take_key(r, rows);
}
