/* What all actions share, and the actions on events, messages, sinks and endpoints, which
 * run in the request's own session. */
#include "action.h"

#include "admin/events.h"
#include "admin/forwards.h"
#include "admin/messages.h"
#include "admin/pause.h"
#include "admin/resend.h"
#include "admin/sinks.h"
#include "child.h"
#include "events.h"
#include "html.h"
#include "ui.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

void action_actor(const struct page *p, const struct action *action, const char *arguments,
                  struct actor *actor)
{
    char word[ACTOR_COMMAND_MAX];

    *actor = (struct actor){.note = fields_get(&p->form, "note")};
    snprintf(actor->name, sizeof(actor->name), "%s", p->who);
    if (strncmp(action->command, "outbox ", strlen("outbox ")) == 0)
        snprintf(actor->command, sizeof(actor->command), "%s%s", page_terms(p)->command,
                 action->command + strlen("outbox"));
    else
        snprintf(actor->command, sizeof(actor->command), "%s", action->command);
    while (arguments != NULL && *arguments != '\0') {
        size_t len = strcspn(arguments, "\n");

        snprintf(word, sizeof(word), "%.*s", (int)len, arguments);
        actor_append(actor, NULL, word);
        arguments += len + (arguments[len] != '\0');
    }
}

const char *action_option(const struct page *p, const char *field, const char *option,
                          struct actor *actor)
{
    const char *value = fields_get(&p->form, field);

    if (value != NULL)
        actor_append(actor, option, value);
    return value;
}

void action_confirmation_end(struct page *p, const struct selection *selection)
{
    page_hidden(p, "selection", selection->fingerprint);
    page_primary(p, fields_get(&p->form, "deed"), "Confirm");
    buf_text(&p->html, "</form>\n");
    ui_card_end(&p->html);
}

/* Adds a form that repeats the request, bound to the selection. */
static void add_confirmation(struct page *p, const struct selection *selection)
{
    static const char *const kept[] = {"endpoint", "type",      "state",   "cause", "since",
                                       "before",   "before_id", "ignored", "note",  "sink"};
    char count[HTML_NUMBER_MAX];

    ui_card(&p->html, "Selection");
    buf_text(&p->html, "<dl>");
    ui_fact(&p->html, "matches", html_grouped(selection->count, count));
    for (size_t i = 0; i < ARRAY_LEN(kept); i++) {
        const char *value = fields_get(&p->form, kept[i]);

        ui_fact(&p->html, strcmp(kept[i], "sink") == 0 ? page_terms(p)->sink : kept[i],
                strcmp(kept[i], "state") == 0 ? ui_state_label(value) : value);
    }
    buf_text(&p->html, "</dl>");
    page_form(p, "");
    for (size_t i = 0; i < ARRAY_LEN(kept); i++)
        page_hidden(p, kept[i], fields_get(&p->form, kept[i]));
    action_confirmation_end(p, selection);
}

bool action_is_confirmed(struct page *p, const struct selection *selection, const char *noun,
                         const char *effect)
{
    const char *shown = fields_get(&p->form, "selection");
    char heading[160];

    if (selection->count == 0) {
        page_begin(p, NULL, "Nothing was changed", 0);
        return false;
    }
    /* A script has seen no selection. It confirms with the field "yes", like --yes. */
    if (shown != NULL ? strcmp(shown, selection->fingerprint) == 0
                      : fields_get(&p->form, "yes") != NULL) {
        page_begin(p, NULL, "Done", 0);
        return true;
    }
    snprintf(heading, sizeof(heading), "%" PRId64 " %s%s will %s.", selection->count, noun,
             selection->count == 1 ? "" : "s", effect);
    page_begin(p, NULL, heading, 0);
    if (shown != NULL)
        buf_format(
            &p->html,
            "<p class=\"notice warn\">The matching %ss differ from those you saw. Nothing was changed yet.</p>\n",
            noun);
    return false;
}

/* Like action_is_confirmed, and adds the form that confirms. */
static bool action_confirmed(struct page *p, const struct selection *selection, const char *noun,
                             const char *effect)
{
    if (action_is_confirmed(p, selection, noun, effect))
        return true;
    if (selection->count > 0)
        add_confirmation(p, selection);
    return false;
}

void action_report(struct page *p, bool good, const char *format, ...)
{
    char line[4096];
    va_list args;

    va_start(args, format);
    vsnprintf(line, sizeof(line), format, args);
    va_end(args);
    ui_notice(&p->html, good ? TONE_GOOD : TONE_WARN, line);
}

/* Reports "3 DONE", and the checked rows that did not qualify. */
static void action_report_changed(struct page *p, const struct selection *selection,
                                  int64_t changed, const char *done)
{
    action_report(p, changed > 0, "%" PRId64 " %s", changed, done);
    if (selection->missing != NULL)
        action_report(p, false, "Not in a state for this action: %s", selection->missing);
}

void action_check_logged(struct page *p, const struct actor *actor)
{
    if (actor->unlogged)
        action_report(p, false,
                      "The audit log could not be written: the database role lacks the privilege.");
}

enum { ENDPOINT_MAX = 256 };

static enum status read_filter(struct page *p, const struct action *action,
                               struct events_filter *filter, struct actor *actor)
{
    enum status status;

    action_actor(p, action, NULL, actor);
    filter->endpoint = action_option(p, "endpoint", "endpoint", actor);
    filter->type = action_option(p, "type", "type", actor);
    filter->state =
        states_canonical(RECEIPT_STATES, action_option(p, "state", "state", actor), p->states);
    filter->cause = action_option(p, "cause", "cause", actor);
    filter->until_id = fields_get(&p->form, "before_id");
    status = fields_time(p->db, action_option(p, "since", "since", actor), &filter->since);
    if (status == ST_OK)
        status = fields_time(p->db, action_option(p, "before", "until", actor), &filter->until);
    return status;
}

/* A row's value is "ENDPOINT ID", or an id alone. endpoint holds the filter's text. */
static void read_row(const struct page *p, const char *value, char endpoint[ENDPOINT_MAX],
                     struct events_filter *filter)
{
    size_t len = strcspn(value, " ");

    snprintf(endpoint, ENDPOINT_MAX, "%.*s", (int)len, value);
    filter->endpoint = value[len] != '\0' ? endpoint : fields_get(&p->form, "endpoint");
    filter->ids = value[len] != '\0' ? value + len + 1 : value;
}

static bool matches_everything(const struct events_filter *filter)
{
    return filter->ids == NULL && filter->endpoint == NULL && filter->type == NULL &&
           filter->state == NULL && filter->cause == NULL && filter->since == 0 &&
           filter->until == 0;
}

static enum status change_receipts(struct page *p, const struct events_change *change,
                                   struct actor *actor)
{
    const char *done = events_wording(change->action)->done;
    int64_t changed;
    enum status status = events_apply(p->db, change, actor, &changed);

    if (status != ST_OK)
        return status;
    action_report_changed(p, &change->selection, changed, done);
    action_check_logged(p, actor);
    if (change->action == EVENTS_SKIP && changed > 0 && change->forwards.count > 0)
        action_report(p, true, "Unsent forwards were discarded.");
    if (change->action == EVENTS_SKIP || changed == 0)
        return ST_OK;
    if (change->forwards.count > 0 && events_lack_dispatcher(p->db))
        action_report(p, false, "No dispatcher is running: forwards wait until one runs.");
    if (change->receipts > 0 && events_lack_worker(p->db))
        action_report(p, false, "No worker is running: retried events wait until one runs.");
    return ST_OK;
}

static enum status select_and_apply(struct page *p, struct events_change *change,
                                    struct actor *actor)
{
    const char *effect = change->action == EVENTS_SKIP
                             ? "be skipped and never processed, and unsent forwards discarded"
                             : events_wording(change->action)->effect;
    enum status status = events_select(p->db, p->conf, change);

    if (status == ST_OK &&
        (change->filter.ids != NULL || action_confirmed(p, &change->selection, "event", effect)))
        status = change_receipts(p, change, actor);
    else if (status == ST_OK && change->selection.count == 0)
        action_report(p, true, "nothing to %s", events_wording(change->action)->verb);
    if (change->forwards.risky > 0)
        action_report(p, false, FORWARDS_RISKY_WARNING, change->forwards.risky);
    if (change->forwards.superseded > 0)
        action_report(p, true, FORWARDS_SUPERSEDED_NOTE, change->forwards.superseded);
    if (change->excluded > 0)
        action_report(p, false,
                      "%" PRId64 " excluded by the endpoint's livemode or account setting",
                      change->excluded);
    events_release(change);
    return status;
}

enum status action_events(struct page *p, const struct action *action, const char *value)
{
    struct events_change change = {.action = (enum events_action)action->variant};
    char endpoint[ENDPOINT_MAX];
    struct actor actor;
    enum status status = ST_OK;

    if (value == NULL) {
        status = read_filter(p, action, &change.filter, &actor);
    } else {
        read_row(p, value, endpoint, &change.filter);
        action_actor(p, action, change.filter.ids, &actor);
        if (change.filter.endpoint != NULL)
            actor_append(&actor, "endpoint", change.filter.endpoint);
    }
    if (change.action == EVENTS_SKIP && matches_everything(&change.filter)) {
        page_begin(p, NULL, "Nothing was changed: skipping needs a filter", 0);
        return status;
    }
    if (change.action == EVENTS_RETRY && fields_get(&p->form, "ignored") != NULL) {
        change.action = EVENTS_RETRY_IGNORED;
        actor_append(&actor, "ignored", NULL);
    }
    return status == ST_OK ? select_and_apply(p, &change, &actor) : status;
}

static enum status change_messages(struct page *p, enum message_action what,
                                   const struct message_filter *filter,
                                   const struct selection *selection, struct actor *actor)
{
    int64_t changed;
    enum status status = messages_change(p->db, what, filter, selection, actor, &changed);

    if (status == ST_OK)
        action_report_changed(p, selection, changed,
                              what == MESSAGES_SKIP ? "skipped" : "requeued");
    action_check_logged(p, actor);
    return status;
}

enum status action_messages(struct page *p, const struct action *action, const char *ids)
{
    const enum message_action what = (enum message_action)action->variant;
    struct message_filter filter = {.ids = ids, .conf = p->conf};
    struct selection selection = {0};
    struct resend_notes notes = {0};
    struct actor actor;
    enum status status;

    action_actor(p, action, ids, &actor);
    if (ids == NULL) {
        filter.type = action_option(p, "type", "type", &actor);
        filter.states =
            states_canonical(MESSAGE_STATES, action_option(p, "state", "state", &actor), p->states);
        filter.cause = action_option(p, "cause", "cause", &actor);
        filter.sink = action_option(p, "sink", page_terms(p)->sink, &actor);
    }
    status = messages_select(p->db, what, &filter, &selection);
    if (status == ST_OK && what == MESSAGES_RETRY)
        status = resend_describe(p->db, &filter, &selection, &notes);
    if (status == ST_OK &&
        (ids != NULL || action_confirmed(p, &selection, page_terms(p)->message, "be sent again")))
        status = change_messages(p, what, &filter, &selection, &actor);
    else if (status == ST_OK && selection.count == 0)
        action_report(p, true, "no matching %ss", page_terms(p)->message);
    for (int i = 0; i < notes.count; i++)
        ui_notice(&p->html, notes.of[i].warns ? TONE_WARN : TONE_INFO, notes.of[i].text);
    selection_release(&selection);
    return status;
}

enum status action_sink(struct page *p, const struct action *action, const char *name)
{
    bool pauses = action->variant != 0;
    struct actor actor;
    int64_t changed = 0;
    enum status status;

    action_actor(p, action, name, &actor);
    status = (pauses ? sinks_pause : sinks_resume)(p->db, name, &actor, &changed);
    if (status == ST_OK)
        action_report(p, true, "%s %s is %s%s", page_terms(p)->sink, name,
                      pauses ? "paused" : "active", changed > 0 ? "" : " already");
    action_check_logged(p, &actor);
    return status;
}

enum status action_pause(struct page *p, const struct action *action, const char *endpoint)
{
    struct pause_result result;
    struct actor actor;
    enum status status;

    if (conf_endpoint_removed(p->conf, endpoint)) {
        p->code = 404;
        action_report(p, false, "This endpoint is not configured. Nothing was changed.");
        return ST_OK;
    }
    action_actor(p, action, endpoint, &actor);
    status = pause_endpoint(p->db, endpoint, &actor, CHILD_SECONDS * 1000, &result);
    if (status == ST_OK)
        action_report(p, result.settled, "The endpoint is paused. %s",
                      result.settled
                          ? "Its events are stored, and held until you resume it."
                          : "Work that began earlier is still running, and may be applied.");
    action_check_logged(p, &actor);
    return status;
}
