/* hookonce outbox: lists, retries and skips messages, and pauses and resumes sinks. */
#include "outbox.h"

#include "admin/attempts.h"
#include "admin/events.h"
#include "admin/messages.h"
#include "admin/resend.h"
#include "admin/sinks.h"
#include "cli/ids.h"
#include "cli/print.h"
#include "common/audience.h"
#include "common/text.h"

#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>

enum { TYPE, STATE, OLDER, SINK, CAUSE, NOTE, LIMIT, PAGE };
enum { PAGE_ROWS = 50 }; /* with --page alone, as in the list */

/* clang-format off */
#define FILTER_OPTIONS(states)                                                                     \
    [TYPE] = {"type", "TYPE", "only this event type; may contain *: 'Invoice*'"},                  \
    [STATE] = {"state", "STATE", "only these states (default: " states ")", CMD_WORD,                       \
               .words = MESSAGE_STATES},                                                           \
    [OLDER] = {"older", "TIME", "only messages older than this: 90m, 24h, 30d", CMD_SECONDS},      \
    [SINK] = {"sink", "NAME", "only deliveries to this sink, or to SINK/TENANT"},                                     \
    [CAUSE] = {"cause", "CAUSE", CAUSE_HELP}
#define ACTION_OPTIONS                                                                             \
    [NOTE] = {"note", "TEXT", "the reason, for the audit log"},                                    \
    [LIMIT] = {"limit", "N", "only the N oldest messages (default: all)", CMD_NUMBER, .low = 1,             \
               .high = INT_MAX, .letter = 'n'},                                                    \
    [PAGE] = {"page", "N", "only this page of --limit messages", CMD_NUMBER, .low = 1,             \
              .high = INT_MAX}
/* clang-format on */

static const struct cmd_option list_options[] = {FILTER_OPTIONS("all unsent"), {0}};
static const struct cmd_option retry_options[] = {
    FILTER_OPTIONS("retrying, dead-lettered"), ACTION_OPTIONS, {0}};
static const struct cmd_option skip_options[] = {FILTER_OPTIONS("all unsent"), ACTION_OPTIONS, {0}};

static const struct {
    const char *eligible, *missing, *fate, *done;
} wording[] = {
    [MESSAGES_RETRY] = {"is retrying or dead-lettered", "nothing to retry for", "be sent again",
                        "requeued"},
    [MESSAGES_SKIP] = {"is unsent", "nothing to skip for", "never be sent", "skipped"},
};

const struct conf_sink *outbox_sink_find(const struct conf *conf, const char *sink)
{
    if (conf == NULL || sink == NULL)
        return NULL;
    for (int i = 0; i < conf->sink_count; i++) {
        if (strcmp(conf->sinks[i].name, sink) == 0)
            return &conf->sinks[i];
    }
    return NULL;
}

/* Returns whether the configuration has the sink of a name that may be SINK/TENANT. */
static bool is_configured(const struct conf *conf, const char *sink)
{
    return messages_sink(&(struct message_filter){.conf = conf, .sink = sink}) != NULL;
}

/* Warns if the configuration has no such sink. That is no error, because another host may define
 * it. Either argument may be NULL. */
static void warn_unknown_sink(const struct conf *conf, const char *sink)
{
    if (conf != NULL && sink != NULL && !is_configured(conf, sink))
        (void)cmd_fail(ST_OK, "%s has no sink %.*s: check the name, unless another host defines it",
                       conf->source, (int)strcspn(sink, "/"), sink);
}

static struct message_filter read_filter(const struct command *c, int64_t limit, int64_t offset)
{
    return (struct message_filter){.type = c->value[TYPE],
                                   .states = c->value[STATE],
                                   .cause = c->value[CAUSE],
                                   .older = c->number[OLDER],
                                   .period = c->period,
                                   .sink = c->value[SINK],
                                   .conf = c->conf,
                                   .limit = limit,
                                   .offset = offset};
}

static struct message_filter read_action_filter(const struct command *c)
{
    int64_t rows = c->value[LIMIT] != NULL ? c->number[LIMIT] : PAGE_ROWS;

    return c->value[PAGE] == NULL ? read_filter(c, c->number[LIMIT], 0)
                                  : read_filter(c, rows, rows * (c->number[PAGE] - 1));
}

static enum status report_none(const struct command *c, const char *eligible)
{
    if (c->count == 1 && !c->piped)
        return cmd_fail(ST_REFUSED, "there is no message %s that %s", c->args[0], eligible);
    if (c->count > 0)
        return cmd_fail(ST_REFUSED, "there is no such message that %s", eligible);
    puts("no matching messages");
    return ST_OK;
}

static enum status print_notes(struct db *db, const struct message_filter *filter,
                               const struct selection *selection)
{
    struct resend_notes notes;
    enum status status = resend_describe(db, filter, selection, &notes);

    for (int i = 0; i < notes.count; i++)
        (void)cmd_fail(ST_OK, "%s", notes.of[i].text);
    return status;
}

static void warn_still_paused(struct db *db, const struct message_filter *filter)
{
    bool paused;

    if (resend_is_paused(db, filter, &paused) == ST_OK && paused)
        (void)cmd_fail(ST_OK,
                       ADVICE("sink %s is paused: its messages wait for hookonce outbox resume",
                              "sink %s is paused: its messages wait until you resume it"),
                       filter->sink);
}

static enum status confirm_and_change(struct command *c, enum message_action action,
                                      const struct message_filter *filter,
                                      const struct selection *selection)
{
    bool by_state = action == MESSAGES_SKIP ? c->value[STATE] != NULL : filter->states != NULL;
    int64_t changed;
    enum status status;

    if (selection->count == 0)
        return report_none(c, by_state ? "matches" : wording[action].eligible);
    ids_warn_missing(selection, filter->limit > 0 ? "not selected" : wording[action].missing);
    if (!cmd_confirmed(c, selection->count, "message", wording[action].fate, &status))
        return status;
    status =
        messages_change(c->db, action, filter, selection, cmd_actor(c, c->value[NOTE]), &changed);
    if (status == ST_OK)
        printf("%" PRId64 " %s\n", changed, wording[action].done);
    return status;
}

static enum status run_action(struct command *c, enum message_action action)
{
    struct message_filter filter = read_action_filter(c);
    struct selection selection = {0};
    struct buf ids;
    enum status status = ids_read(c, IDS_MESSAGES, &ids);

    filter.ids = ids.data;
    if (action == MESSAGES_RETRY && c->aliased &&
        (c->count > 0 || (filter.sink != NULL && c->period != NULL)) && filter.states == NULL)
        filter.states = MESSAGE_STATES_RESENT; /* outbox replay */
    if (action == MESSAGES_SKIP && filter.ids != NULL && filter.states == NULL)
        filter.states = "waiting sending failing resting behind ignored";
    if (status == ST_OK)
        status = messages_select(c->db, action, &filter, &selection);
    if (status == ST_OK && action == MESSAGES_RETRY)
        status = print_notes(c->db, &filter, &selection);
    if (status == ST_OK)
        status = confirm_and_change(c, action, &filter, &selection);
    if (status == ST_OK && action == MESSAGES_RETRY && !c->dry_run)
        warn_still_paused(c->db, &filter);
    selection_release(&selection);
    buf_release(&ids);
    return status;
}

/* Returns whether --state names the state, alone or among others. */
static bool names_state(const struct command *c, const char *state)
{
    return c->value[STATE] != NULL && text_has_word(c->value[STATE], state);
}

static enum status outbox_retry_check(struct command *c)
{
    if (names_state(c, "sending"))
        return cmd_fail(
            ST_USAGE,
            "cannot retry messages that are being sent: they are retried automatically on failure");
    return ST_OK;
}

static enum status outbox_retry(struct command *c)
{
    if (c->value[SINK] != NULL && !is_configured(c->conf, c->value[SINK]))
        return cmd_fail(ST_USAGE, "the configuration has no sink %s: check the name and --config",
                        c->value[SINK]);
    return run_action(c, MESSAGES_RETRY);
}

static const struct cmd cmd_outbox_retry = {
    .name = "outbox retry",
    .also = "replay",
    .args = "[ID...]",
    .summary = "retry failed messages, or replay published ones",
    .text = "outbox replay also selects published messages, by ID or by --sink with a period.\n"
            "It resends, with the same keys, all that was unfinished at any time in that\n"
            "period: after restoring a receiver, give the time of its backup as --since.\n"
            "Redacted messages and superseded forwards are never sent again. Gone or\n"
            "throttled sinks are tried again; paused sinks stay paused.",
    .options = retry_options,
    .needs = CMD_URL | CMD_DB | CMD_YES | CMD_DRY | CMD_PERIOD,
    .seconds = 300,
    .check = outbox_retry_check,
    .run = outbox_retry,
};

static enum status outbox_skip_check(struct command *c)
{
    static const char *const finished[] = {"published", "skipped"};

    for (size_t i = 0; i < ARRAY_LEN(finished); i++) {
        if (names_state(c, finished[i]))
            return cmd_fail(ST_USAGE, "cannot skip messages that are already %s", finished[i]);
    }
    return ST_OK;
}

static enum status outbox_skip(struct command *c)
{
    warn_unknown_sink(c->conf, c->value[SINK]);
    return run_action(c, MESSAGES_SKIP);
}

static const struct cmd cmd_outbox_skip = {
    .name = "outbox skip",
    .also = "discard",
    .args = "[ID...]",
    .summary = "discard unsent messages",
    .text = "Later messages of the same aggregate are then sent. Sinks that are gone or\n"
            "throttled are tried again; paused sinks stay paused. Messages that no sink takes\n"
            "are skipped only by ID or with --state ignored.",
    .options = skip_options,
    .needs = CMD_URL | CMD_DB | CMD_YES | CMD_DRY | CMD_PERIOD,
    .seconds = 300,
    .check = outbox_skip_check,
    .run = outbox_skip,
};

static enum status outbox_list(struct command *c)
{
    const struct message_filter filter = read_filter(c, c->limit, c->offset);
    struct db_rows *rows = NULL;
    enum status status = messages_list(c->db, &filter, &rows);

    warn_unknown_sink(c->conf, filter.sink);
    if (status == ST_OK)
        view_print(c, &messages_view, rows);
    db_rows_free(rows);
    return status;
}

static enum status outbox_show_check(struct command *c)
{
    return c->count == 1 ? ST_OK : cmd_fail(ST_USAGE, "outbox show needs one message id");
}

static enum status print_attempts(const struct command *c)
{
    struct db_rows *rows;
    enum status status = attempts_list(c->db, c->args[0], &rows);

    if (status == ST_OK && db_rows_count(rows) > 0) {
        puts("\nfailed attempts");
        view_print_table(&attempts_view, rows);
    }
    db_rows_free(rows);
    return status;
}

static enum status outbox_show(struct command *c)
{
    struct db_rows *rows = NULL;
    enum status status = messages_deliveries(c->db, c->args[0], &rows);

    if (status == ST_OK && db_rows_count(rows) == 0)
        status = cmd_fail(ST_REFUSED, "there is no message %s", c->args[0]);
    if (status == ST_OK)
        view_print(c, &messages_deliveries_view, rows);
    db_rows_free(rows);
    return status == ST_OK && !c->json ? print_attempts(c) : status;
}

static const struct cmd cmd_outbox_show = {
    .name = "outbox show",
    .args = "ID",
    .summary = "show a message's state and failed attempts for each sink",
    .needs = CMD_URL | CMD_DB | CMD_JSON,
    .seconds = 300,
    .check = outbox_show_check,
    .run = outbox_show,
};

enum { SINK_NOTE };
static const struct cmd_option sink_options[] = {
    [SINK_NOTE] = {"note", "TEXT", "the reason, for the audit log"},
    {0},
};

static enum status check_sink_name(struct command *c)
{
    return c->count == 1 && c->args[0][0] != '\0'
               ? ST_OK
               : cmd_fail(ST_USAGE, "%s needs one sink name", c->cmd->name);
}

/* For --dry-run: finds out whether the sink is not yet in the wanted state. Resuming a sink also
 * ends the holds that its tenants' receivers have asked for. */
static enum status preview_sink(const struct command *c, enum sink_state wanted, int64_t *changed)
{
    struct sink_holds holds = {0};
    enum status status = sink_holds_load(c->db, &holds);

    *changed = sink_holds_find(&holds, c->args[0]).state != wanted;
    for (int i = 0; wanted == SINK_ACTIVE && i < holds.count; i++) {
        const struct sink_hold hold = sink_holds_at(&holds, i);

        *changed |= hold.state != SINK_PAUSED && sink_hold_tenant(&hold, c->args[0]) != NULL;
    }
    sink_holds_release(&holds);
    return status;
}

static enum status outbox_pause(struct command *c)
{
    const char *sink = c->args[0];
    int64_t changed;
    enum status status =
        c->dry_run ? preview_sink(c, SINK_PAUSED, &changed)
                   : sinks_pause(c->db, sink, cmd_actor(c, c->value[SINK_NOTE]), &changed);

    if (status != ST_OK)
        return status;
    warn_unknown_sink(c->conf, sink);
    printf("sink %s %s\n", sink,
           changed == 0 ? "is already paused"
           : c->dry_run ? "would be paused"
                        : "is paused: its messages wait until outbox resume");
    return ST_OK;
}

static enum status outbox_resume(struct command *c)
{
    const char *sink = c->args[0];
    int64_t changed;
    enum status status =
        c->dry_run ? preview_sink(c, SINK_ACTIVE, &changed)
                   : sinks_resume(c->db, sink, cmd_actor(c, c->value[SINK_NOTE]), &changed);

    if (status != ST_OK)
        return status;
    if (changed == 0)
        warn_unknown_sink(c->conf, sink);
    printf("sink %s %s\n", sink,
           changed == 0 ? "is already active"
           : c->dry_run ? "would be resumed"
                        : "is resumed");
    return ST_OK;
}

static const struct cmd cmd_outbox_pause = {
    .name = "outbox pause",
    .args = "SINK",
    .summary = "pause delivery to a sink",
    .options = sink_options,
    .needs = CMD_URL | CMD_DB | CMD_DRY,
    .seconds = 300,
    .check = check_sink_name,
    .run = outbox_pause,
};

static const struct cmd cmd_outbox_resume = {
    .name = "outbox resume",
    .args = "SINK",
    .summary = "resume a sink that is paused, gone or throttled",
    .options = sink_options,
    .needs = CMD_URL | CMD_DB | CMD_DRY,
    .seconds = 300,
    .check = check_sink_name,
    .run = outbox_resume,
};

static const struct cmd *const subcommands[] = {&cmd_outbox_show,   &cmd_outbox_retry,
                                                &cmd_outbox_skip,   &cmd_outbox_pause,
                                                &cmd_outbox_resume, NULL};

const struct cmd cmd_outbox = {
    .name = "outbox",
    .also = "messages",
    .summary = "manage outgoing messages and sinks",
    .text = "Without a subcommand, lists messages. A message is blocked until an earlier\n"
            "one is sent, and ignored if it matches no sink.",
    .options = list_options,
    .subcommands = subcommands,
    .needs = CMD_URL | CMD_DB | CMD_PAGES | CMD_JSON | CMD_PERIOD,
    .seconds = 300,
    .run = outbox_list,
};
