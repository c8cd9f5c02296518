#include "admin/events.h"
#include "admin/states.h"
#include "change_events.h"

static const struct cmd_option options[] = {
    FILTER_OPTIONS_FOR(STATE_RETRYING ", " STATE_DEAD ", paused, ignored", ACTION_STATE_HELP),
    [NOTE] = {"note", "TEXT", "the reason, for the audit log (required)", .harmless = true},
    [HANDLER_ONLY] = {"handler-only", NULL, "leave the events' forwards unchanged"},
    {0},
};

static enum status skip_check(struct command *c)
{
    const struct events_filter filter = filter_options_read(c);

    TRY(change_events_check(c, "ignored"));
    if (c->count == 0 && events_filter_is_empty(&filter))
        return cmd_fail(ST_USAGE, "skip needs event ids or a filter option");
    if (c->value[NOTE] == NULL)
        return cmd_fail(ST_USAGE, "skip needs --note TEXT: the reason, for the audit log");
    return ST_OK;
}

static enum status skip(struct command *c)
{
    return change_events(c, EVENTS_SKIP, "");
}

const struct cmd cmd_skip = {
    .name = "skip",
    .also = "discard",
    .args = "[ID...]",
    .summary = "discard failed or paused events without processing them",
    .text = "Marks the retrying and dead-lettered events that match the ids and options as\n"
            "ignored, and resolves their reviews. Asks for confirmation.\n"
            "Select the events that a pause holds by id, or with --state paused.\n"
            "An id also selects an event whose forward is delayed.\n"
            "With --state ignored, confirms that ignored events are not wanted.\n"
            "Use - to read ids from standard input.",
    .options = options,
    .needs = CMD_URL | CMD_DB | CMD_YES | CMD_DRY | CMD_PERIOD,
    .seconds = 300,
    .check = skip_check,
    .run = skip,
};
