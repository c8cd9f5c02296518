#include "inbox/delivery.h"

#include "common/clock.h"
#include "common/log.h"
#include "inbox/event_filter.h"
#include "inbox/forward_rules.h"
#include "provider/event_list.h"
#include "provider/original.h"
#include "provider/redelivery.h"
#include "provider/test_mark.h"
#include "text_receipt.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

void delivery_init(struct delivery *d, const struct http_request *request, struct http_reply *reply)
{
    memset(d, 0, sizeof(*d));
    d->request = request;
    d->reply = reply;
    d->began = clock_ms();
    d->db_error = d->conf_error = "";
}

void delivery_release(struct delivery *d)
{
    delivery_forget_keys(d);
    event_release(&d->event);
    verified_free(d->verified);
    buf_release(&d->rules);
    buf_release(&d->cursors);
    buf_release(&d->context);
    buf_release(&d->body);
    tenant_free(d->tenant);
}

enum status delivery_follow_up(struct delivery *d)
{
    const struct scheme_policy *policy = &d->endpoint->policy;
    const struct protocol_delivery verified = {policy, d->verified, d->test, &d->event,
                                               d->api_error};

    if (policy->scheme->packages != NULL)
        return google_play_check(&verified, &d->signature);
    if (policy->scheme->protocol == PROTOCOL_SNS)
        sns_confirm(&verified);
    return policy->scheme->protocol == PROTOCOL_MOLLIE ? mollie_fetch(&verified)
                                                       : jsondoc_status(d->event.doc);
}

static enum status parse_element(void *cursors, int i, struct event *event)
{
    struct event_list cursor = ((const struct event_list *)cursors)[i];

    return event_list_next(&cursor, event);
}

static enum status parse_wrapped_element(void *self, int i, struct event *event)
{
    const struct delivery *d = self;
    enum status status;
    struct buf alone;

    memset(event, 0, sizeof(*event));
    buf_init(&alone, SIZE_MAX - 1);
    elements_wrap(&d->list, ((const char *const *)d->cursors.data)[i], &alone);
    status = buf_failed(&alone) ? ST_NOMEM : event_replace(d->verified, alone.data, event);
    buf_release(&alone);
    return status;
}

/* Handlers of an endpoint without "each" expect a whole body. It stays one event if splitting would
 * change its key, and in mode sync, which promises one transaction. */
static enum status split_into_bodies(struct delivery *d)
{
    const struct scheme *scheme = d->endpoint->policy.scheme;

    if (verified_element_secrets(d->verified) == NULL || d->endpoint->mode == MODE_SYNC ||
        !elements_open(scheme, d->event.payload.exact, &d->list) || d->list.count == 1 ||
        !elements_have_own_ids(scheme) || !elements_envelopes_fit(d->list.envelope, d->list.count))
        return ST_OK;
    for (const char *at = d->list.first; at != NULL; at = jsonpath_next(at))
        buf_add(&d->cursors, &at, sizeof(at));
    d->elements =
        (struct event_source){(int)(d->cursors.len / sizeof(char *)), parse_wrapped_element, d};
    return buf_status(&d->cursors, ST_NOMEM);
}

enum status delivery_split(struct delivery *d)
{
    struct event_list list;

    buf_init(&d->cursors, SIZE_MAX - 1);
    if (d->endpoint->policy.scheme->each == NULL)
        return split_into_bodies(d);
    event_list_begin(d->verified, &d->event, &list);
    for (; list.next != NULL; event_list_skip(&list))
        buf_add(&d->cursors, &list, sizeof(list));
    d->elements =
        (struct event_source){(int)(d->cursors.len / sizeof(list)), parse_element, d->cursors.data};
    return buf_status(&d->cursors, ST_NOMEM);
}

/* Appends the record of original.h, with the headers that the sinks filter or order by. */
static void add_original(struct delivery *d, struct buf *out)
{
    const char *places[CONF_SINKS_MAX * (CONF_PATTERNS_MAX + 2) + 1] = {NULL}, **next = places;

    for (int i = 0; i < d->endpoint->forwards.count; i++) {
        const struct conf_sink *sink = d->endpoint->forwards.sinks[i];

        for (int n = 0; n < sink->when.count; n++)
            *next++ = sink->when.of[n].place;
        if (sink->order != NULL)
            *next++ = sink->order;
        if (sink->latest && d->endpoint->event_time != NULL)
            *next++ = d->endpoint->event_time;
    }
    buf_text(out, ",\"original\":");
    d->lacks_envelope = !original_record(
        &(struct original_source){.policy = &d->endpoint->policy,
                                  .request = d->request,
                                  .secret = d->signature.secret,
                                  .selection = d->endpoint->context,
                                  .context = d->context.data,
                                  .places = places,
                                  .whole = &d->event,
                                  .elements = (size_t)d->elements.count,
                                  .element_secrets = verified_element_secrets(d->verified)},
        out);
}

/* Appends the filters that decide which sinks get the event, if any sink has one. */
static void add_filters(const struct conf_endpoint *endpoint, struct buf *out)
{
    int count = 0;

    for (int i = 0; i < endpoint->forwards.count; i++) {
        const struct conf_sink *sink = endpoint->forwards.sinks[i];

        if (sink->event_types.count == 0 && sink->when.count == 0)
            continue;
        buf_format(out, "%s\"%s\":", count++ == 0 ? ",\"filters\":{" : ",", sink->name);
        forward_filter_digests(sink, out);
    }
    if (count > 0)
        buf_text(out, "}");
}

enum status delivery_describe(const struct delivery *d,
                              void (*add)(const struct delivery *d, int i,
                                          const struct event *event, struct buf *out),
                              struct buf *out)
{
    enum status status = ST_OK;
    struct event element;

    if (d->elements.get == NULL)
        add(d, 0, &d->event, out);
    for (int i = 0; d->elements.get != NULL && i < d->elements.count && status == ST_OK; i++) {
        status = d->elements.get(d->elements.self, i, &element);
        if (status == ST_OK)
            add(d, i, &element, out);
        event_release(&element);
    }
    return status == ST_OK ? buf_status(out, ST_NOMEM) : status;
}

const char *delivery_key(const struct delivery *d, int i, const struct event *event)
{
    return event->id != NULL && d->keys != NULL && d->keys[i] != NULL ? d->keys[i] : event->id;
}

void delivery_forget_keys(struct delivery *d)
{
    free(d->keys);
    db_rows_free(d->key_rows);
    d->keys = NULL;
    d->key_rows = NULL;
}

enum status delivery_add_context(struct delivery *d, const char *member)
{
    struct buf marked;

    buf_init(&marked, SIZE_MAX - 1);
    buf_format(&marked, "{%s,", member);
    buf_text(&marked, d->context.len > 0 ? d->context.data + 1 : "\"headers\":{},\"query\":{}}");
    buf_release(&d->context);
    d->context = marked;
    return buf_status(&marked, ST_NOMEM);
}

enum status delivery_note_arrival(struct delivery *d, int64_t arrived_us)
{
    char member[48];

    snprintf(member, sizeof(member), "\"arrived_us\":%" PRId64, arrived_us);
    return d->endpoint->forwards.count > 0 ? delivery_add_context(d, member) : ST_OK;
}

enum status delivery_annotate(struct delivery *d)
{
    struct buf members;
    enum status status;

    d->test |= d->event.type != NULL && strcmp(d->event.type, TEST_EVENT_TYPE) == 0;
    buf_init(&members, SIZE_MAX - 1);
    if (d->test)
        buf_text(&members, ",\"test\":true");
    if (!d->endpoint->builtin_handlers)
        buf_text(&members, ",\"builtin_handlers\":false");
    if (d->event.unreadable != NULL) /* a variant has no error in which to note this */
        buf_text(&members, ",\"unreadable\":true");
    if (d->endpoint->forwards.count > 0)
        add_original(d, &members);
    add_filters(d->endpoint, &members);
    status = text_receipt_describe(d, &members);
    if (status == ST_OK)
        status = buf_status(&members, ST_NOMEM);
    if (status == ST_OK && members.len > 0)
        status = delivery_add_context(d, members.data + 1);
    buf_release(&members);
    return status;
}

enum status delivery_receipt(struct delivery *d, struct receipt *receipt)
{
    const struct scheme *scheme = d->endpoint->policy.scheme;
    bool forwards = d->endpoint->forwards.count > 0 && event_filter(d->endpoint, &d->event) == NULL;

    buf_release(&d->rules);
    buf_init(&d->rules, SIZE_MAX - 1);
    redelivery_rules(scheme, d->ambiguous_key, &d->rules);
    if (forwards && !buf_failed(&d->rules)) {
        d->rules.len--; /* reopens the object */
        buf_text(&d->rules, ",\"forward\":");
        forward_rules(d->endpoint, NULL, &d->rules);
        buf_text(&d->rules, "}");
    }
    *receipt = (struct receipt){.provider = scheme->provider,
                                .endpoint = d->endpoint->name,
                                .event = &d->event,
                                .request = d->context.len > 0 ? d->context.data : NULL,
                                .rules = d->rules.data,
                                .forwards = forwards,
                                .test = d->test || d->replayed};
    for (int i = 0; forwards && i < d->endpoint->forwards.count; i++)
        receipt->ordered |= d->endpoint->forwards.sinks[i]->order != NULL;
    return buf_status(&d->rules, ST_INTERNAL);
}

void delivery_log_outcome(struct log_line *line, const struct delivery *d)
{
    if (d->challenge != NULL) {
        log_add(line, "outcome", "%s", outcome_word(OUTCOME_IGNORED));
        log_text(line, "asked", d->challenge);
        return;
    }
    log_add(line, "outcome", "%s", outcome_word(d->result.outcome));
    if (d->result.outcome == OUTCOME_PARKED)
        log_text(line, "parked", d->result.parked.why);
    if (d->result.failure[0] != '\0')
        log_text(line, "database", d->result.failure);
    if (d->result.elements > 0) {
        log_add(line, "elements", "%d", d->result.elements);
        log_add(line, "duplicates", "%d", d->result.duplicates);
    }
    if (d->result.other_body)
        log_add(line, "body", "differs");
    if (d->lacks_envelope)
        log_add(line, "withheld", "envelope");
}
