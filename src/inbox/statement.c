#include "inbox/statement.h"

#include "common/buf.h"
#include "inbox/handler_invoice.sql.h"
#include "inbox/receive.sql.h"
#include "provider/renamed_type.h"

#include <ctype.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* The columns of the result. */
enum { EVENT_ID, OUTCOME };

/* The state that each action gives a receipt: without a bound function, with one, and with one that
 * may share a transaction. Two things change a row for an event. A handler in C counts as a
 * function, or parks an event that it cannot read (use_c_handler). A prediction leaves the other
 * cases out (expect_binding). */
/* clang-format off */
static const struct item_states action_states[] = {
    /*                            if_unbound  if_bound     if_shared */
    [ACTION_APPLY]            = {"ignored",   "processed", "processed"},
    [ACTION_QUEUE]            = {"waiting",   "waiting",   "waiting"},
    [ACTION_QUEUE_IF_HANDLED] = {"ignored",   "waiting",   "waiting"},
    [ACTION_IGNORE]           = {"ignored",   "ignored",   "ignored"},
    [ACTION_FAIL]             = {"failing",   "failing",   "failing"},
    [ACTION_PARK]             = {"parked",    "parked",    "parked"},
};
/* clang-format on */

/* The text */

enum { PARTS_MAX = 21 };

/* The parts of a statement, in their order. */
struct form {
    const char *parts[PARTS_MAX];
    int count;
    enum statement_input input;
};

static void add_part(struct form *form, const char *part)
{
    form->parts[form->count++] = part;
}

static void add_parameter(struct buf *sql, long param, enum statement_input input)
{
    if (param == PARAM_PROVIDER || param == PARAM_RULES)
        buf_format(sql, "$%ld", param);
    else if (param == PARAM_REQUEST && input == INPUT_LIST)
        buf_text(sql, receive_request_of_element_sql);
    else if (input == INPUT_LIST)
        buf_format(sql, "\"$%ld\"", param);
    else
        buf_format(sql, "$%ld[n]", param);
}

/* Derives a part's form for a batch or a list: replaces the parameters that differ between events.
 * A batch also gets the lines marked --batch, as they are. */
static void add_for_several(struct buf *sql, const char *at, enum statement_input input)
{
    static const char mark[] = "--batch";

    while (*at != '\0') {
        size_t len = 1 + strcspn(at + 1, "$-");

        if (input == INPUT_BATCH && strncmp(at, mark, strlen(mark)) == 0) {
            at += strlen(mark);
            len = strcspn(at, "\n");
            buf_add(sql, at, len);
        } else if (at[0] == '$' && isdigit((unsigned char)at[1])) {
            len = 1 + strspn(at + 1, "0123456789");
            add_parameter(sql, strtol(at + 1, NULL, 10), input);
        } else {
            buf_add(sql, at, len);
        }
        at += len;
    }
}

static char *join_parts(const struct form *form)
{
    struct buf sql;

    buf_init(&sql, INT_MAX);
    for (int i = 0; i < form->count; i++) {
        if (form->input == INPUT_EVENT || form->parts[i] == receive_given_list_sql)
            buf_text(&sql, form->parts[i]);
        else
            add_for_several(&sql, form->parts[i], form->input);
        buf_text(&sql, "\n");
    }
    if (buf_failed(&sql))
        buf_release(&sql);
    return sql.data;
}

/* Returns a form's text, or NULL without memory. The session recognises a prepared statement by the
 * address of its text, so each text is made only once. */
static const char *text_of(const struct form *form)
{
    struct known {
        struct known *next;
        struct form form;
        char *text;
    };
    static struct known *all;
    struct known *known;

    for (known = all; known != NULL; known = known->next) {
        if (known->form.input == form->input &&
            memcmp(known->form.parts, form->parts, sizeof(form->parts)) == 0)
            return known->text;
    }
    known = malloc(sizeof(*known));
    if (known == NULL)
        return NULL;
    *known = (struct known){all, *form, join_parts(form)};
    if (known->text == NULL) {
        free(known);
        return NULL;
    }
    all = known;
    return known->text;
}

static void add_binding(struct form *form, const struct statement_needs *needs)
{
    add_part(form, receive_binding_sql);
    if (!needs->exact_only)
        add_part(form, receive_patterns_sql);
    if (needs->renamed)
        add_part(form, receive_previous_name_sql);
    add_part(form, receive_matches_end_sql);
    if ((!needs->exact_only || needs->renamed) && needs->call)
        add_part(form, receive_most_specific_sql);
    add_part(form, receive_binding_end_sql);
}

static void add_insert(struct form *form, const struct statement_needs *needs)
{
    add_part(form, receive_insert_sql);
    if (needs->older_id)
        add_part(form, receive_unless_older_sql);
    add_part(form, receive_on_conflict_sql);
    if (needs->effect != NULL || needs->call)
        add_part(form, receive_row_for_effect_sql);
    add_part(form, receive_insert_end_sql);
}

static void add_call(struct form *form, const struct statement_needs *needs)
{
    add_part(form, receive_call_sql);
    if (needs->binding && needs->renamed)
        add_part(form, receive_call_by_previous_name_sql);
    add_part(form, receive_call_end_sql);
}

/* Takes the six steps of receive.sql. */
const char *statement_text(enum statement_input input, const struct statement_needs *needs)
{
    struct form form = {.input = input};

    add_part(&form, receive_state_sql);
    add_part(&form, input == INPUT_LIST ? receive_given_list_sql : receive_given_sql);

    if (needs->binding)
        add_binding(&form, needs);
    else
        add_part(&form, receive_any_binding_sql);

    if (needs->update)
        add_part(&form, receive_update_sql);
    else
        add_insert(&form, needs);

    if (needs->effect != NULL && needs->effect != receive_park_sql)
        add_part(&form, needs->call ? receive_receipt_unless_bound_sql : receive_receipt_sql);
    if (needs->effect != NULL)
        add_part(&form, needs->effect);
    if (input == INPUT_BATCH && needs->effect == invoice_effect_sql)
        add_part(&form, receive_lock_order_sql);

    if (needs->forward)
        add_part(&form, receive_forward_sql);

    if (needs->call)
        add_call(&form, needs);
    else
        add_part(&form, receive_result_sql);
    return text_of(&form);
}

const char *statement_with_binding(const char *before, const char *after)
{
    struct form form = {.input = INPUT_EVENT};

    add_part(&form, before);
    add_part(&form, receive_bound_sql);
    add_binding(&form, &(struct statement_needs){.call = true});
    add_part(&form, after);
    return text_of(&form);
}

/* One event */

void statement_add_bytes(struct db_params *params, const struct receipt *receipt)
{
    const struct event *event = receipt->event;

    /* A forward repeats the original bytes, so a forwarding endpoint always keeps them. */
    if (event->raw == NULL && receipt->forwards)
        db_bytes(params, event->text, event->len);
    else
        db_bytes(params, event->raw, event->raw_len);
}

void statement_set_event(struct db_params *params, const struct receipt *receipt)
{
    const struct event *event = receipt->event;

    params->count = 0;
    params->overflow = false;
    db_text(params, receipt->provider);
    db_text(params, receipt->endpoint);
    db_text(params, event->id);
    db_text(params, event->type);
    db_json(params, receipt->row == ROW_NEW ? event->text : NULL, event->len);
}

/* Sets $1 to $10. The content of a stored receipt is not sent again. */
static void bind_event(struct db_params *params, const struct receipt *receipt)
{
    bool is_new = receipt->row == ROW_NEW;

    statement_set_event(params, receipt);
    if (is_new)
        statement_add_bytes(params, receipt);
    else
        db_bytes(params, NULL, 0);
    db_text(params, receipt->event->account);
    db_bool(params, receipt->event->livemode);
    db_json(params, is_new ? receipt->request : NULL, 0);
    db_json(params, is_new && receipt->forwards ? receipt->rules : NULL, 0);
}

void statement_pad_effect(struct db_params *params)
{
    params->overflow |= params->count > PARAM_LAST_OF_EFFECT;
    while (params->count < PARAM_LAST_OF_EFFECT)
        db_text(params, NULL);
}

/* Adds $25 to $32. */
static void bind_states(struct receive_item *item)
{
    const struct receipt *receipt = &item->receipt;
    struct db_params *params = &item->params;

    db_bool(params, receipt->handler != NULL);
    db_text(params, item->states.if_unbound);
    db_text(params, item->states.if_bound);
    db_text(params, item->states.if_shared);
    db_text(params, item_parks(item) ? item->last_error : item->reason);
    db_int(params, item->delay_us);
    db_text(params, item->needs.older_id ? receipt->event->older_id : NULL);
    if (receipt->row == ROW_PREVIEWED)
        db_int_null(params);
    else if (receipt->row != ROW_NEW)
        db_int(params, receipt->row == ROW_CLAIMED ? receipt->attempt : 0);
}

static void park_if_unbound(struct receive_item *item)
{
    item->states.if_unbound = "parked";
    item->needs.effect = receive_park_sql;
    snprintf(item->last_error, sizeof(item->last_error), "parked: %s", item->parked.why);
}

bool item_parks(const struct receive_item *item)
{
    return item->needs.effect == receive_park_sql;
}

/* Where no function is bound, the handler in C takes the function's place. It reads the event now,
 * and adds the parameters of its effect. */
static enum status use_c_handler(struct receive_item *item)
{
    const struct handler *handler = item->receipt.handler;
    enum status status = handler_bind(handler, item->receipt.event, &item->params, &item->parked);

    if (status == ST_PARK) {
        park_if_unbound(item);
        status = ST_OK;
    } else {
        item->states.if_unbound = action_states[item->action].if_bound;
        item->needs.effect = item->action == ACTION_APPLY ? handler->effect : NULL;
    }
    if (item->needs.effect == NULL || item_parks(item))
        item->params.count = PARAM_RULES;
    return status;
}

/* Ignoring a failed event because its binding is gone would hide the failure. */
static void require_binding(struct receive_item *item)
{
    snprintf(item->parked.why, sizeof(item->parked.why),
             "its handler is no longer bound: bind one to its type, or skip the event");
    park_if_unbound(item);
}

/* Makes the statement leave the event out if its binding is not the expected one. A function then
 * never runs in a transaction that it must not share, and parts that cannot apply are omitted. */
static void expect_binding(struct item_states *states, enum binding expected)
{
    if (expected == BINDING_OWN || expected == BINDING_SHARED)
        states->if_unbound = NULL;
    if (expected == BINDING_NONE || expected == BINDING_SHARED)
        states->if_bound = NULL;
    if (expected == BINDING_NONE)
        states->if_shared = NULL;
}

static bool needs_binding(const struct receive_item *item)
{
    return item->action == ACTION_APPLY ||
           strcmp(item->states.if_unbound, item->states.if_bound) != 0;
}

/* The part that calls a function also tells outbox messages their source. Only the most common
 * events go without it: new ones that are expected to be ignored, or to get the built-in effect. */
static bool needs_call(const struct receive_item *item)
{
    const struct receipt *receipt = &item->receipt;
    bool is_common = receipt->row == ROW_NEW && receipt->expected == BINDING_NONE &&
                     !receipt->test && !receipt->ordered;

    if (item->needs.effect != NULL && item->needs.effect != invoice_effect_sql)
        return true;
    return item->action == ACTION_APPLY && !is_common;
}

static bool involves_handler(enum action action)
{
    return action == ACTION_APPLY || action == ACTION_QUEUE || action == ACTION_QUEUE_IF_HANDLED;
}

enum status item_prepare(struct receive_item *item)
{
    const struct receipt *receipt = &item->receipt;
    bool is_new = receipt->row == ROW_NEW;
    enum status status = ST_OK;

    if (receipt->event->unreadable != NULL && involves_handler(item->action)) {
        item->action = ACTION_PARK; /* no handler may get it, not even after a retry */
        snprintf(item->parked.why, sizeof(item->parked.why), "%s", receipt->event->unreadable);
    }
    item->states = action_states[item->action];
    item->needs = (struct statement_needs){.update = !is_new,
                                           .older_id = is_new && receipt->event->older_id != NULL &&
                                                       !item->has_no_older_receipt,
                                           .forward = is_new && receipt->forwards};
    if (item->action == ACTION_APPLY)
        expect_binding(&item->states, receipt->expected);
    bind_event(&item->params, receipt);
    if (item->action == ACTION_PARK)
        park_if_unbound(item);
    else if (receipt->handler != NULL && involves_handler(item->action) &&
             item->states.if_unbound != NULL)
        status = use_c_handler(item);
    else if (receipt->had_handler && item->states.if_unbound != NULL)
        require_binding(item);
    item->last_of_effect = item->params.count;
    statement_pad_effect(&item->params);
    bind_states(item);
    item->needs.binding = needs_binding(item);
    item->needs.call = needs_call(item);
    item->needs.exact_only = receipt->handler != NULL;
    item->needs.renamed = renamed_type_previous(receipt->event->type) != NULL;
    item->sql = statement_text(INPUT_EVENT, &item->needs);
    return item->sql == NULL ? ST_NOMEM : status;
}

/* The result */

const char *outcome_word(enum outcome outcome)
{
    static const char *const words[] = {
        [OUTCOME_PROCESSED] = "processed", [OUTCOME_DUPLICATE] = "duplicate",
        [OUTCOME_IGNORED] = "ignored",     [OUTCOME_ACCEPTED] = "accepted",
        [OUTCOME_PARKED] = "parked",       [OUTCOME_SPOOLED] = "spooled",
    };

    return words[outcome];
}

/* Skips the next word of *text if it is this one. */
static bool take_word(const char **text, const char *word)
{
    size_t len = strcspn(*text, " ");

    if (len != strlen(word) || strncmp(*text, word, len) != 0)
        return false;
    *text += len + ((*text)[len] == ' ');
    return true;
}

struct receive_row receive_row(const struct db_rows *rows, int row)
{
    const char *words = db_value(rows, row, OUTCOME);
    struct receive_row read = {.event_id = db_value(rows, row, EVENT_ID),
                               .outcome = OUTCOME_ACCEPTED,
                               .run.binding = BINDING_NONE};

    read.forward = take_word(&words, "forwarded");
    read.paused = take_word(&words, "paused");
    for (enum outcome outcome = 0; outcome <= OUTCOME_PARKED; outcome++) {
        if (take_word(&words, outcome_word(outcome)))
            read.outcome = outcome;
    }
    if (take_word(&words, "own"))
        read.run.binding = BINDING_OWN;
    else if (take_word(&words, "shared"))
        read.run.binding = BINDING_SHARED;
    read.run.us = (int64_t)(strtod(words, NULL) * 1e6);
    return read;
}

void item_read(struct receive_item *item, const struct db_rows *rows)
{
    for (int i = 0; i < db_rows_count(rows); i++) {
        struct receive_row row;

        if (strcmp(db_value(rows, i, EVENT_ID), item->receipt.event->id) != 0)
            continue;
        row = receive_row(rows, i);
        item->forwarded |= row.forward;
        if (row.forward)
            continue;
        item->done = true;
        item->outcome = row.outcome;
        if (item->action == ACTION_APPLY) /* other actions do not report the binding */
            item->run = row.run;
    }
}

void item_duplicate(struct receive_item *item, bool other_body)
{
    item->done = true;
    item->outcome = OUTCOME_DUPLICATE;
    item->other_body = other_body;
}

void item_result(const struct receive_item *item, struct receive_result *result)
{
    *result = (struct receive_result){.outcome = item->done ? item->outcome : OUTCOME_DUPLICATE,
                                      .other_body = item->other_body,
                                      .run = item->run,
                                      .parked = item->parked};
    if (item->forwarded && item->outcome != OUTCOME_PARKED)
        result->outcome = OUTCOME_ACCEPTED;
}
