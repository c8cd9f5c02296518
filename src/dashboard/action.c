/* What all actions share, and the actions on events, messages, sinks and endpoints, which
 * run in the request's own session. */
#include "action.h"

#include "admin/pause.h"
#include "admin/sinks.h"
#include "child.h"
#include "common/log.h"
#include "common/text.h"
#include "filter.h"
#include "html.h"
#include "submission.h"
#include "ui.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

void action_actor(const struct page *p, const struct action *action, const char *arguments,
                  struct actor *actor)
{
    char word[ACTOR_COMMAND_MAX];

    *actor = (struct actor){.note = fields_get(&p->form, "note"), .conf = p->conf};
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

/* Adds a field of a confirmation to the list that shows its selection. */
static void add_selection_fact(struct page *p, const struct description *d,
                               const struct fields *fields, const struct field *field)
{
    const char *name = field->name, *value = field->value;
    char shown[FILTER_TIME_MAX], wrong[FIELDS_WRONG_MAX];
    int64_t time;

    if (text_has_word("since before", name) && fields_time(fields, name, name, &time, wrong))
        value = filter_show_time(time, shown);
    if (strcmp(name, "cause") == 0 && d->error[0] != '\0')
        value = d->error;
    if (strcmp(name, "state") == 0)
        value = ui_state_label(value);
    if (strcmp(name, "failed") == 0)
        value = "at least once";
    if (strcmp(name, "when") == 0)
        name = "condition";
    ui_fact(&p->html, strcmp(name, "sink") == 0 ? page_terms(p)->sink : name, value);
}

static bool is_repeated(const struct field *field)
{
    return field->value[0] != '\0' &&
           text_has_word(FILTER_FIELDS " ignored note sink", field->name);
}

/* Begins the form that repeats the request. A filter is shown too. */
static void begin_confirmation(struct page *p, const struct description *d,
                               const struct fields *fields)
{
    page_form(p, "");
    for (int i = 0; i < fields->count; i++) {
        if (is_repeated(&fields->of[i]))
            page_hidden(p, fields->of[i].name, fields->of[i].value);
    }
    if (d->named)
        return;
    ui_card(&p->html, "Selection");
    buf_text(&p->html, "<dl>");
    for (int i = 0; i < fields->count; i++) {
        if (is_repeated(&fields->of[i]))
            add_selection_fact(p, d, fields, &fields->of[i]);
    }
    buf_text(&p->html, "</dl>");
    ui_card_end(&p->html);
}

/* Writes the value that a confirmation sends back, which stands for the selection and its warnings.
 * Returns whether the form has it. A finding's button has it for the selection alone. A script has
 * seen neither, and confirms with the field "yes". */
static bool has_confirmed(const struct page *p, const struct description *d, char *seen,
                          size_t room)
{
    uint32_t warnings = 0;

    for (int i = 0; i < d->count; i++) {
        for (const char *c = d->notes[i].text; d->notes[i].warns && *c != '\0'; c++)
            warnings = warnings * 31 + (unsigned char)*c;
    }
    snprintf(seen, room, d->warns ? "%s.%" PRIu32 : "%s", d->selection->fingerprint, warnings);
    for (int i = 0; i < p->form.count; i++) {
        if (strcmp(p->form.of[i].name, "selection") == 0 && strcmp(p->form.of[i].value, seen) == 0)
            return true;
    }
    return fields_get(&p->form, "selection") == NULL && fields_get(&p->form, "yes") != NULL;
}

bool action_confirmed(struct page *p, const struct description *d, const char *noun,
                      const struct fields *fields)
{
    const int64_t count = d->selection->count;
    const char *shown = fields_get(&p->form, "selection");
    char seen[64], effect[160 + sizeof(d->scope)];
    bool asks = count > 0 && !has_confirmed(p, d, seen, sizeof(seen)) && (d->warns || !d->named);

    snprintf(effect, sizeof(effect), "%" PRId64 " %s%s will %s%s.", count, noun,
             count == 1 ? "" : "s", d->words->effect, d->scope);
    if (!d->named)
        page_begin(p, NULL, asks ? effect : count > 0 ? "Done" : "Nothing was changed", 0);
    else if (asks)
        action_report(p, false, "If you confirm, %s", effect);
    if (asks && d->states[0] != '\0') {
        buf_text(&p->html, "<p>Selected: ");
        html_element(&p->html, "span", d->states);
        buf_text(&p->html, "</p>\n");
    }
    if (count == 0)
        action_report(p, !d->named, "nothing to %s: no matching %ss", d->words->verb, noun);
    if (asks && !d->named && shown != NULL && strncmp(shown, seen, strcspn(seen, ".")) != 0)
        action_report(p, false, "The matching %ss differ from those you saw.", noun);
    for (int i = 0; i < d->count; i++)
        ui_notice(&p->html, d->notes[i].warns ? TONE_WARN : TONE_INFO, d->notes[i].text);
    if (asks && p->unconfirmed++ == 0)
        begin_confirmation(p, d, fields);
    page_hidden(p, "selection", asks ? seen : NULL);
    return count > 0 && !asks && submission_may_act(p);
}

void action_report(struct page *p, bool good, const char *format, ...)
{
    char line[4096];
    va_list args;

    va_start(args, format);
    vsnprintf(line, sizeof(line), format, args);
    va_end(args);
    ui_notice(&p->html, good ? TONE_GOOD : TONE_WARN, line);
    p->must_be_read |= !good;
}

void action_check_logged(struct page *p, const struct actor *actor)
{
    if (!actor->unlogged)
        return;
    /* The arguments are left out, because they may hold personal data. */
    log_say("%.*s by %s is missing from the audit log: the database role lacks the privilege",
            (int)strcspn(actor->command, " "), actor->command, actor->name);
    action_report(p, false,
                  "The audit log could not be written: the database role lacks the privilege.");
}

enum { ENDPOINT_MAX = 256 };

/* A row's value is "ENDPOINT ID", or an id alone. endpoint holds the filter's text. A list for one
 * forward shows its rows for that forward alone, so they keep it. */
static void read_row(const struct page *p, const char *value, char endpoint[ENDPOINT_MAX],
                     struct events_filter *filter)
{
    size_t len = strcspn(value, " ");

    snprintf(endpoint, ENDPOINT_MAX, "%.*s", (int)len, value);
    filter->endpoint = value[len] != '\0' ? endpoint : fields_get(&p->form, "endpoint");
    filter->ids = value[len] != '\0' ? value + len + 1 : value;
    filter->forward = fields_get(&p->form, "forward");
}

static enum status select_and_apply(struct page *p, struct events_change *change,
                                    struct actor *actor)
{
    struct description d;
    int64_t changed;
    enum status status;

    TRY(events_select(p->db, p->conf, change));
    TRY(describe_events(p->db, p->conf, change, &d));
    if (!action_confirmed(p, &d, "event", &p->form))
        return ST_OK;
    status = events_apply(p->db, change, actor, &changed);
    if (status == ST_OK)
        action_report(p, changed > 0, "%" PRId64 " %s%s", changed, d.words->done, d.scope);
    p->must_be_read |=
        change->move.plan != NULL; /* the event's page would not show what has moved */
    action_check_logged(p, actor);
    return status;
}

enum status action_events(struct page *p, const struct action *action, const char *value)
{
    SCOPED(events_change) change = {.action = (enum events_action)action->variant};
    char endpoint[ENDPOINT_MAX], wrong[FIELDS_WRONG_MAX];
    struct actor actor;

    if (value != NULL) {
        read_row(p, value, endpoint, &change.filter);
    } else if (!filter_read(p, &p->form, &change.filter, wrong)) {
        page_error(p, p->code, "Nothing was changed", wrong);
        return ST_OK;
    }
    action_actor(p, action, change.filter.ids, &actor);
    filter_audit(&change.filter, &actor);
    if (change.action == EVENTS_SKIP && events_filter_is_empty(&change.filter)) {
        page_begin(p, NULL, "Nothing was changed: skipping needs a filter", 0);
        return ST_OK;
    }
    if (change.action == EVENTS_RETRY && fields_get(&p->form, "ignored") != NULL) {
        change.action = EVENTS_RETRY_IGNORED;
        actor_append(&actor, "ignored", NULL);
    }
    if (change.action == EVENTS_REPLAY)
        actor_append(&actor, "processed", NULL);
    return select_and_apply(p, &change, &actor);
}

enum status action_messages(struct page *p, const struct action *action, const char *ids)
{
    const enum message_action what = (enum message_action)action->variant;
    const char *page = fields_get(&p->form, "page");
    struct message_filter filter = {.ids = ids, .conf = p->conf};
    SCOPED(selection) selection = {0};
    struct description d = {.of_forwards = conf_only_forwards(p->conf)};
    struct actor actor;
    int64_t changed;
    enum status status;

    action_actor(p, action, ids, &actor);
    /* A list's filter also applies to its checked rows, because it may show them for only one sink.
     * On a site that only forwards, the list leaves out all other messages. */
    filter.type = action_option(p, "type", "type", &actor);
    filter.states =
        states_canonical(MESSAGE_STATES, action_option(p, "state", "state", &actor), p->states);
    filter.cause = action_option(p, "cause", "cause", &actor);
    filter.sink = action->sink != NULL ? action->sink : fields_get(&p->form, "sink");
    filter.only_forwards = d.of_forwards && page != NULL && strcmp(page, "outbox") == 0;
    if (filter.sink != NULL)
        actor_append(&actor, page_terms(p)->sink, filter.sink);
    if (what == MESSAGES_SKIP && ids == NULL && filter.cause == NULL) {
        page_begin(p, NULL, "Nothing was changed: skipping needs a filter", 0);
        return ST_OK;
    }
    TRY(messages_select(p->db, what, &filter, &selection));
    TRY(describe_messages(p->db, what, &filter, &selection, &d));
    if (!action_confirmed(p, &d, page_terms(p)->message, &p->form))
        return ST_OK;
    status = messages_change(p->db, what, &filter, &selection, &actor, &changed);
    if (status == ST_OK)
        action_report(p, changed > 0, "%" PRId64 " %s%s", changed, d.words->done, d.scope);
    action_check_logged(p, &actor);
    return status;
}

enum status action_sink(struct page *p, const struct action *action, const char *name)
{
    bool pauses = action->variant != 0;
    struct actor actor;
    int64_t changed = 0;
    enum status status;

    if (!submission_may_act(p))
        return ST_OK;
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
    if (!submission_may_act(p))
        return ST_OK;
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
