/* The subcommands of hookonce forward: those of hookonce outbox, for forwards alone and in their
 * terms. */
#include "forward_verbs.h"

#include "admin/events.h"
#include "admin/messages.h"
#include "outbox.h"

#include <limits.h>

#define FILTER_OPTIONS(states)                                                                     \
    OUTBOX_FILTER_OPTIONS("forwards", states, "forward", "only this forward, or NAME/TENANT", true)

static const struct cmd_option list_options[] = {FILTER_OPTIONS("all unsent"), {0}};
static const struct cmd_option retry_options[] = {
    FILTER_OPTIONS("retrying, dead-lettered"), OUTBOX_ACTION_OPTIONS("forwards"), {0}};
static const struct cmd_option skip_options[] = {
    FILTER_OPTIONS("all unsent"), OUTBOX_ACTION_OPTIONS("forwards"), {0}};

static const struct cmd cmd_forward_list = {
    .name = "forward list",
    .summary = "list unsent forwards, oldest first",
    .options = list_options,
    .needs = CMD_URL | CMD_DB | CMD_PAGES | CMD_JSON | CMD_PERIOD,
    .seconds = 300,
    .run = outbox_list,
};

static const struct cmd cmd_forward_retry = {
    .name = "forward retry",
    .also = "replay",
    .args = "[ID...]",
    .summary = "retry failed forwards, or resend delivered ones",
    .text = "forward replay also selects delivered forwards, by ID or by --forward with a\n"
            "period. It resends, with the same keys, all that was unfinished at any time in\n"
            "that period: after restoring an application, give the time of its backup as\n"
            "--since. A forward that is gone or throttled is tried again; a paused one stays\n"
            "paused.",
    .options = retry_options,
    .needs = CMD_URL | CMD_DB | CMD_YES | CMD_DRY | CMD_PERIOD,
    .seconds = 300,
    .check = outbox_retry_check,
    .run = outbox_retry,
};

static const struct cmd cmd_forward_skip = {
    .name = "forward skip",
    .args = "[ID...]",
    .summary = "discard unsent forwards",
    .options = skip_options,
    .needs = CMD_URL | CMD_DB | CMD_YES | CMD_DRY | CMD_PERIOD,
    .seconds = 300,
    .check = outbox_skip_check,
    .run = outbox_skip,
};

static const struct cmd cmd_forward_pause = {
    .name = "forward pause",
    .args = "NAME",
    .summary = "stop sending to one application",
    .options = outbox_hold_options,
    .needs = CMD_URL | CMD_DB | CMD_DRY,
    .seconds = 300,
    .check = outbox_hold_check,
    .run = outbox_pause,
};

static const struct cmd cmd_forward_resume = {
    .name = "forward resume",
    .args = "NAME",
    .summary = "resume a forward that is paused, gone or throttled",
    .options = outbox_hold_options,
    .needs = CMD_URL | CMD_DB | CMD_DRY,
    .seconds = 300,
    .check = outbox_hold_check,
    .run = outbox_resume,
};

const struct cmd *const forward_verbs[] = {&cmd_forward_list,   &cmd_forward_retry,
                                           &cmd_forward_skip,   &cmd_forward_pause,
                                           &cmd_forward_resume, NULL};
